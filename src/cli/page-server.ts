import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { extname } from 'node:path'
import type { Duplex } from 'node:stream'
import { distFile } from '../base/package-files.js'
import { isAddress } from './host-header.js'

const TYPES: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
  '.svg': 'image/svg+xml',
}
const HEADERS = new Map([
  ['cache-control', 'no-store'],
  ['x-content-type-options', 'nosniff'],
  // No other site can put the page into a frame, and no text in it can load or run anything.
  ['content-security-policy', "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'"],
])
const CONNECTIONS_MAX = 512
/** The distance between the ports that a command tries. The ports in between belong to other commands. */
export const PORT_STEP = 10

/**
 * Serves a page of the package. There is no authentication. Two rules keep other web sites from using it through a
 * visitor's browser:
 *
 * - The page must be opened by an IP address or as `localhost`. A site that lets its own name point to this address
 *   (DNS rebinding) is refused.
 * - Only POST requests and WebSockets have an effect, and only if their `Origin` is this page.
 */
export abstract class PageServer {
  readonly #server = createServer({ requestTimeout: 20_000 }, (request, response) => this.#serve(request, response))
  readonly #files = new Map<string, { readonly type: string; readonly body: Buffer }>()

  /** @param page  its name in scripts/compile.mjs */
  constructor(page: string) {
    this.#server.maxConnections = CONNECTIONS_MAX
    for (const name of readdirSync(distFile(`pages/${page}`))) {
      const file = { type: TYPES[extname(name)], body: readFileSync(distFile(`pages/${page}/${name}`)) }
      this.#files.set(name === 'index.html' ? '/' : `/${name}`, file)
    }
  }

  /**
   * Resolves with the port. Without `port`, that is the first free one of a fixed series that begins at
   * `preferredPort`. So a command that is restarted beside others returns to the address that its pages know.
   */
  async listen(host: string, port: number | undefined, preferredPort: number): Promise<number> {
    try {
      await once(this.#server.listen(port ?? preferredPort, host), 'listening')
    } catch (error) {
      if (port !== undefined || (error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
      return this.listen(host, undefined, preferredPort + PORT_STEP)
    }
    // Later errors concern single connections, for example if the process has too many open files.
    this.#server.on('error', error => console.error(error.message))
    return (this.#server.address() as AddressInfo).port
  }

  close(): void {
    this.#server.close()
    this.#server.closeAllConnections()
  }

  /** Answers a POST request of the page. A rejection closes the connection. */
  protected abstract post(path: string, request: IncomingMessage, response: ServerResponse): Promise<void>

  /** Passes on the page's requests for a WebSocket. `close` does not end their connections. */
  protected acceptUpgrades(accept: (request: IncomingMessage, socket: Duplex, head: Buffer) => void): void {
    this.#server.on('upgrade', (request, socket, head) => {
      if (isByAddress(request) && !isForeign(request)) return accept(request, socket, head)
      socket.on('error', () => socket.destroy())
      socket.end('HTTP/1.1 403 Forbidden\r\nconnection: close\r\n\r\n', () => socket.destroy())
    })
  }

  #serve(request: IncomingMessage, response: ServerResponse): void {
    const { method, url = '' } = request
    const [path] = url.split('?')
    const file = this.#files.get(path)
    const isRead = method === 'GET' || method === 'HEAD'
    response.setHeaders(HEADERS).on('error', () => response.destroy())
    if (!isByAddress(request)) reply(response, 403, 'Open this page by its IP address.\n')
    else if (isRead && file !== undefined) reply(response, 200, file.body, file.type)
    else if (isRead) reply(response, 404, 'There is no such page.\n')
    else if (method !== 'POST') reply(response, 405, 'Use GET or POST.\n')
    else if (isForeign(request)) reply(response, 403, 'Only the page itself may post.\n')
    else this.post(path, request, response).catch(() => response.destroy())
  }
}

const isByAddress = ({ headers }: IncomingMessage): boolean => isAddress(headers.host)

const isForeign = ({ headers }: IncomingMessage): boolean => headers.origin !== `http://${headers.host}`

export function reply(response: ServerResponse, status: number, body: string | Buffer = '', type = 'text/plain'): void {
  response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body)
}
