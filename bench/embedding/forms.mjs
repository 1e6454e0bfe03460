// The ways in which an application can have a durable map. `start(dir, run)` starts any servers with
// `run(command, env)`, and returns the options of the application's three processes, and of two further clients.
import { freeGroup } from '../../build/bench/harness/ports.js'
import { distFile } from '../../build/src/base/package-files.js'
import { STORES } from '../stores/stores.mjs'

const HOST = '127.0.0.1'
const SERVERS = ['a', 'b', 'c']
const SECRET = 'a secret for this measurement'

/** The options of examples/production/server.mjs. With `peers`, each member on a host takes one of 16 ports. */
const productionOptions = () => ({
  ...freeGroup(16),
  interface: HOST,
  peers: HOST,
  secret: SECRET,
  servers: SERVERS.length,
  confirm: 'majority',
  failureTimeoutMs: 3_000,
})

const clients = (length, options) => Array.from({ length }, (_, i) => ({ ...options, name: `web${i}`, voter: false }))

export const FORMS = {
  embedded: {
    title: 'embedded',
    library: 'tutti',
    start(dir) {
      const options = productionOptions()
      return [...SERVERS.map(name => ({ ...options, name, log: { dir: `${dir}/${name}` } })), ...clients(2, options)]
    },
  },
  apart: {
    title: '`tutti serve`',
    library: 'tutti',
    start(dir, run) {
      const options = productionOptions()
      const serve = [process.execPath, distFile('src/cli/main.js'), 'serve', options.group]
      const network = ['--interface', HOST, '--peers', HOST, '--port', options.port]
      for (const name of SERVERS)
        run([...serve, ...network, '--name', name, '--log', `${dir}/${name}`], { TUTTI_SECRET: SECRET })
      return clients(5, options)
    },
  },
  etcd: {
    ...STORES.etcd,
    async start(dir, run) {
      const nodes = await STORES.etcd.start(dir, run)
      return [...nodes, ...nodes.slice(1)]
    },
  },
}
