import type { IncomingMessage, ServerResponse } from 'node:http'

/** Handlers of GET requests, by path. */
export type Responses = Readonly<Record<string, (response: ServerResponse) => void>>

/** A request listener for `http.createServer`. It also works as an Express handler. */
export type Listener = (
  request: IncomingMessage & { readonly originalUrl?: string },
  response: ServerResponse,
  next?: () => void,
) => void

/** The page loads nothing from elsewhere, and no other site can show it in a frame. */
const HEADERS = {
  'cache-control': 'no-store',
  'content-security-policy':
    "default-src 'none'; style-src 'unsafe-inline'; script-src 'unsafe-inline'; connect-src 'self'; img-src data:; frame-ancestors 'none'",
  'x-content-type-options': 'nosniff',
}

const pathOf = (url = '/'): string => url.split('?', 1)[0]

/** @param responses  called for each request */
export function listener(responses: () => Responses): Listener {
  return (request, response, next) => {
    const path = pathOf(request.url)
    const answer = Object.entries(responses()).find(([known]) => known === path)?.[1]
    const mount = pathOf(request.originalUrl ?? request.url)
    if (answer === undefined) {
      if (next) next()
      else respondText(response, 404, 'not found')
    } else if (request.method !== 'GET' && request.method !== 'HEAD') {
      response.setHeader('allow', 'GET, HEAD')
      respondText(response, 405, 'this page is read-only')
    } else if (path === '/' && !mount.endsWith('/')) {
      // Add the trailing slash, because the URLs in the page are relative.
      response.writeHead(308, { location: `./${mount.split('/').at(-1)}/` }).end()
    } else answer(response)
  }
}

export function respond(response: ServerResponse, status: number, type: string, body: string | Uint8Array): void {
  response.writeHead(status, { ...HEADERS, 'content-type': type }).end(body)
}

export const respondText = (response: ServerResponse, status: number, text: string): void =>
  respond(response, status, 'text/plain; charset=utf-8', `${text}\n`)

export const respondJson = (response: ServerResponse, value: unknown): void =>
  respond(response, 200, 'application/json', `${JSON.stringify(value, null, 2)}\n`)

/** Begins a stream of server-sent events. */
export function beginEvents(response: ServerResponse): void {
  response.writeHead(200, {
    ...HEADERS,
    'cache-control': 'no-cache, no-transform',
    'content-type': 'text/event-stream',
    // Otherwise nginx collects the events, and the page takes the pauses for a lost connection.
    'x-accel-buffering': 'no',
  })
  response.flushHeaders()
}

/** Sends a value as JSON, or skips it if the client is not keeping up. */
export function sendEvent(response: ServerResponse, value: unknown): void {
  if (!response.writableNeedDrain) response.write(`data: ${JSON.stringify(value)}\n\n`)
}
