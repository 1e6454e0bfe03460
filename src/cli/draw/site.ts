import type { IncomingMessage, ServerResponse } from 'node:http'
import { PageServer, reply } from '../page-server.js'
import { type Board, isLive, isPerson, type News, PEOPLE_MAX, parse } from './board.js'
import { isUpdate } from './drawing.js'

const BODY_BYTES_MAX = 1_048_576
/** The limit for changes that wait for the group. */
const WAITING_BYTES_MAX = 8 * BODY_BYTES_MAX
/** The limit for output that waits for a slow browser. The largest drawing takes a fifth of it. */
const UNREAD_BYTES_MAX = 16 * BODY_BYTES_MAX
/** The page connects again if it has received nothing for twice this time. */
const BEAT_MS = 5_000

/** Serves the page, and connects it with the board. */
export class DrawSite extends PageServer {
  readonly #board: Board
  readonly #userName: string
  /** The response through which each page receives news, by page id. */
  readonly #pages = new Map<string, ServerResponse>()
  readonly #beat = setInterval(() => this.#write(':\n\n'), BEAT_MS)
  #waitingBytes = 0

  /** @param userName  the name of the person at this machine, until the page sets another */
  constructor(board: Board, userName: string) {
    super('draw')
    this.#board = board
    this.#userName = userName
    board.on('news', news => this.#write(textOf(news)))
  }

  override close(): void {
    clearInterval(this.#beat)
    super.close()
  }

  #write(text: string): void {
    for (const response of this.#pages.values()) {
      response.write(text)
      // The page connects again, and receives the whole drawing.
      if (response.writableLength > UNREAD_BYTES_MAX) response.destroy()
    }
  }

  protected async post(path: string, request: IncomingMessage, response: ServerResponse): Promise<void> {
    const text = await readBody(request)
    const body = parse(text)
    if (path === '/events' && isPerson(body)) this.#open(body.id, body.name.trim() || this.#nameOf(request), response)
    else if (path === '/changes' && isUpdate(body)) reply(response, await this.#change(body, text.length))
    else if (path === '/live' && isLive(body)) {
      this.#board.show(body)
      reply(response, 204)
    } else reply(response, 400)
  }

  #nameOf({ socket }: IncomingMessage): string {
    return socket.remoteAddress === socket.localAddress ? this.#userName : 'guest'
  }

  /** Keeps the response open for the news, as server-sent events. */
  #open(id: string, name: string, response: ServerResponse): void {
    if (!this.#pages.has(id) && this.#pages.size >= PEOPLE_MAX) return reply(response, 503)
    const former = this.#pages.get(id)
    response.writeHead(200, { 'content-type': 'text/event-stream' })
    response.write(this.#board.news.map(textOf).join(''))
    this.#pages.set(id, response)
    former?.destroy()
    response.on('close', () => {
      if (this.#pages.get(id) !== response) return
      this.#pages.delete(id)
      this.#board.leave(id)
    })
    this.#board.enter({ id, name })
  }

  /**
   * Returns the HTTP status. After a 503 the page sends the changes again, and after a 409 it sends them as a new page.
   */
  async #change(update: Parameters<Board['change']>[0], bytes: number): Promise<number> {
    if (this.#waitingBytes + bytes > WAITING_BYTES_MAX) return 503
    this.#waitingBytes += bytes
    try {
      return (await this.#board.change(update)) ? 204 : 409
    } catch {
      return 503
    } finally {
      this.#waitingBytes -= bytes
    }
  }
}

const textOf = (news: News): string => `data: ${JSON.stringify(news)}\n\n`

/** Throws if the body is too long. */
async function readBody(request: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of request) {
    bytes += chunk.length
    if (bytes > BODY_BYTES_MAX) throw new Error(`the body is longer than ${BODY_BYTES_MAX} bytes`)
    chunks.push(chunk)
  }
  return Buffer.concat(chunks).toString()
}
