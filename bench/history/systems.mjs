// A system gives the command of a server and the options of a client, for a `site` with `group`, `port`, `dir`,
// `keepBytes` and `servers`. A server has `name`, `address`, `dir`, and the TCP ports `clientPort`, `routePort` and
// `httpPort`. `configure(site)` runs first, and returns further fields of the site.
import { randomBytes } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { writeCertificate } from '../harness/certificate.mjs'
import { STORES } from '../stores/stores.mjs'

const THIS_BUILD = resolve(import.meta.dirname, '../..')

const urlOf = (address, port) => `nats://${address}:${port}`

/** @param build  the directory of a built checkout */
export const tutti = ({ build = THIS_BUILD, isEncrypted = false, hasPeers = false } = {}) => ({
  title: 'tutti',
  library: 'tutti',
  configure: ({ servers, port }) => ({
    secret: isEncrypted ? randomBytes(32).toString('base64url') : undefined,
    peers: hasPeers ? servers.map(({ address }) => `${address}:${port}`).join() : undefined,
  }),
  command: ({ name, address, dir, httpPort }, { group, port, keepBytes, secret, peers }) => [
    ...[process.execPath, resolve(build, 'dist/src/cli/main.js'), 'serve', group, '--name', name, '--log', dir],
    ...['--interface', address, '--port', port, '--http', `${address}:${httpPort}`, '--keep-bytes', keepBytes],
    ...(secret ? [] : ['--no-secret']),
    ...(peers ? ['--peers', peers] : []),
  ],
  clientOptions: (address, { group, port, secret = false, peers }) => ({
    build: resolve(build),
    ...{ group, port, interface: address, secret, peers },
  }),
})

/** @param syncsEachWrite  by default, JetStream syncs its files every two minutes */
export const jetstream = ({ isEncrypted = false, syncsEachWrite = false } = {}) => ({
  title: 'JetStream',
  library: 'jetstream',
  program: STORES.nats.program,
  remedy: STORES.nats.remedy,
  configure({ servers, dir: siteDir }) {
    const addresses = servers.map(({ address }) => address)
    const { cert, key } = isEncrypted ? writeCertificate(siteDir, addresses) : {}
    const tls = cert && { cert_file: cert, key_file: key, ca_file: cert }
    const routes = servers.map(({ address, routePort }) => urlOf(address, routePort))
    for (const { name, address, dir, clientPort, routePort, httpPort } of servers) {
      const config = {
        server_name: name,
        listen: `${address}:${clientPort}`,
        http: `${address}:${httpPort}`,
        tls,
        jetstream: { store_dir: dir, sync_interval: syncsEachWrite ? 'always' : undefined },
        cluster: { name: 'bench', listen: `${address}:${routePort}`, routes, tls },
      }
      writeFileSync(`${dir}.conf`, JSON.stringify(config, null, 2))
    }
    return { caFile: cert }
  },
  command: ({ dir }) => ['nats-server', '--config', `${dir}.conf`],
  clientOptions: (_, { servers, caFile }) => ({
    urls: Object.fromEntries(servers.map(({ name, address, clientPort }) => [name, urlOf(address, clientPort)])),
    tls: caFile && { caFile },
  }),
})

/** Without encryption, and otherwise with their defaults. */
export const SYSTEMS = { tutti: tutti(), jetstream: jetstream() }
