// `command(server, all)` starts one server in a directory with the file `secret`. Each has a `name` and an `address`.
import { fileURLToPath } from 'node:url'
import { STORES } from '../stores/stores.mjs'

/** Each server listens on this port of its host's loopback interface. */
export const CLIENT_PORT = 2379

const peerUrlOf = ({ address }) => `http://${address}:2380`

export const SYSTEMS = {
  tutti: {
    title: 'tutti',
    command: ({ name }, all) => [
      process.execPath,
      fileURLToPath(new URL('server.mjs', import.meta.url)),
      name,
      all.map(({ address }) => address).join(),
      CLIENT_PORT,
    ],
  },
  etcd: {
    ...STORES.etcd,
    command(server, all) {
      const [clientUrl, peerUrl] = [`http://127.0.0.1:${CLIENT_PORT}`, peerUrlOf(server)]
      return [
        ...['etcd', '--name', server.name, '--data-dir', server.dir],
        ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
        ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
        ...['--initial-cluster', all.map(each => `${each.name}=${peerUrlOf(each)}`).join()],
      ]
    },
  },
}
