// For a `site` with `group`, `port`, `keepBytes` and `servers`: the command of a server, and the options of a client.
// A server has `name`, `address`, `dir`, and the TCP ports `clientPort`, `routePort` and `httpPort`.
import { distFile } from '../../build/src/base/package-files.js'
import { STORES } from '../stores/stores.mjs'

const urlOf = (address, port) => `nats://${address}:${port}`

export const SYSTEMS = {
  tutti: {
    title: 'tutti',
    library: 'tutti',
    command: ({ name, address, dir, httpPort }, { group, port, keepBytes }) => [
      ...[process.execPath, distFile('src/cli/main.js'), 'serve', group, '--name', name, '--log', dir],
      ...['--interface', address, '--port', port, '--no-secret', '--http', `${address}:${httpPort}`],
      ...['--keep-bytes', keepBytes],
    ],
    clientOptions: (address, { group, port }) => ({ group, port, interface: address, secret: false }),
  },
  jetstream: {
    title: 'JetStream',
    library: 'jetstream',
    program: STORES.nats.program,
    remedy: STORES.nats.remedy,
    command: ({ name, address, dir, clientPort, routePort, httpPort }, { servers }) => [
      ...['nats-server', '--name', name, '--addr', address, '--port', clientPort, '--http_port', httpPort],
      ...['--jetstream', '--store_dir', dir, '--cluster_name', 'bench', '--cluster', urlOf(address, routePort)],
      ...['--routes', servers.map(each => urlOf(each.address, each.routePort))],
    ],
    clientOptions: (_, { servers }) => ({
      urls: Object.fromEntries(servers.map(({ name, address, clientPort }) => [name, urlOf(address, clientPort)])),
    }),
  },
}
