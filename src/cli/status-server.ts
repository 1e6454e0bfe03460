import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { InvalidArgumentError } from 'commander'
import type { Group } from 'tutti'
import { observe } from 'tutti/observe'
import { readAddress } from '../base/input/addresses.js'
import { isAddress } from './host-header.js'
import { reply } from './page-server.js'

export interface HttpAddress {
  readonly host: string
  readonly port: number
}

export function httpAddress(text: string): HttpAddress {
  const [, ipv6, host = ipv6 ?? '127.0.0.1', port] = /^(?:\[(.+)\]:|([^:]+)?:)?(\d+)$/.exec(text.trim()) ?? []
  if (!(Number(port) <= 0xffff))
    throw new InvalidArgumentError('It must be a port, or a host and a port, such as 7476, 0.0.0.0:7476 or [::]:7476.')
  return { host: readAddress('--http', host), port: Number(port) }
}

/** Serves the routes of `observe`, and `/livez`, which answers whenever the process runs. */
export class StatusServer {
  readonly #server = createServer()

  static async listen({ host, port }: HttpAddress): Promise<StatusServer> {
    const status = new StatusServer()
    await once(status.#server.listen(port, host), 'listening')
    // Later errors concern single connections, and must not end a server of the group.
    status.#server.on('error', error => console.error(error.message))
    return status
  }

  get url(): string {
    const { address, family, port } = this.#server.address() as AddressInfo
    return `http://${family === 'IPv6' ? `[${address}]` : address}:${port}/`
  }

  show(joining: Promise<Group>): void {
    const status = observe(joining)
    // Monitoring systems reach other addresses by name. On loopback, a name may come from DNS rebinding.
    const isLoopback = /^(127\.|::1$)/.test((this.#server.address() as AddressInfo).address)
    this.#server.on('request', (request, response) => {
      if (isLoopback && !isAddress(request.headers.host)) reply(response, 403, 'Open this page by its IP address.\n')
      else if (request.url?.split('?', 1)[0] === '/livez') reply(response, 200, 'ok\n')
      else status(request, response)
    })
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }
}
