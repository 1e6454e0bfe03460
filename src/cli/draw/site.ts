import type { IncomingMessage, ServerResponse } from 'node:http'
import { type WebSocket, WebSocketServer } from 'ws'
import { PageServer, reply } from '../page-server.js'
import { type Board, isLive, isPerson, type News, PEOPLE_MAX, parse } from './board.js'
import { isPageNumbers, isRecord, isUpdate } from './drawing.js'

/** The largest update takes about half of it. */
const MESSAGE_BYTES_MAX = 2 * 1_048_576
/** The limit for changes that wait for the group. */
const WAITING_BYTES_MAX = 4 * MESSAGE_BYTES_MAX
/** The limit for output that waits for a slow browser. The largest drawing takes a fifth of it. */
const UNREAD_BYTES_MAX = 8 * MESSAGE_BYTES_MAX
/** A page sees only whole messages. On a slow network, it would take the wait for a long one for silence. */
const PIECE_BYTES_MAX = 16_384
/** The page reports that it has no connection if it has received nothing for three times as long. */
const BEAT_MS = 1_000
/** Codes that close a WebSocket. With `REFUSED`, the page explains the reason to its user. */
const [MALFORMED, REFUSED] = [1_008, 4_000]

/** After 'again' the page repeats its request. After 'gap' it sends its changes as a new page. */
type Answer = 'done' | 'again' | 'gap'

/**
 * Serves the page, and connects it with the board through a WebSocket. The page sends `{ live }`, `{ update }` or
 * `{ clear }` in each message. It receives a stream of JSON lines: the news, and an answer to each update and clear.
 */
export class DrawSite extends PageServer {
  readonly #board: Board
  readonly #userName: string
  readonly #sockets = new WebSocketServer({ noServer: true, path: '/board', maxPayload: MESSAGE_BYTES_MAX })
  /** The socket of each page, by page id. */
  readonly #pages = new Map<string, WebSocket>()
  readonly #beat = setInterval(() => write(this.#pages.values(), '\n'), BEAT_MS)
  #waitingBytes = 0

  /** @param userName  the name of the person at this machine, until the page sets another */
  constructor(board: Board, userName: string) {
    super('draw')
    this.#board = board
    this.#userName = userName
    board.on('news', news => write(this.#pages.values(), lineOf(news)))
    this.acceptUpgrades((request, socket, head) =>
      this.#sockets.handleUpgrade(request, socket, head, page => this.#open(page, request)),
    )
  }

  override close(): void {
    clearInterval(this.#beat)
    for (const socket of this.#sockets.clients) socket.terminate()
    super.close()
  }

  protected async post(_path: string, _request: IncomingMessage, response: ServerResponse): Promise<void> {
    reply(response, 404, 'There is no such call.\n')
  }

  /** The query has the page's `id`, its user's `name`, and a `group` if the page has changes for that group. */
  #open(socket: WebSocket, request: IncomingMessage): void {
    // The page connects again, and sends what has not arrived.
    socket.on('error', () => socket.terminate())
    const { group, ...person } = Object.fromEntries(new URL(request.url!, 'ws://localhost').searchParams)
    if (!isPerson(person)) return socket.close(MALFORMED)
    const { id, name } = person
    if (group && group !== this.#board.groupName) return socket.close(REFUSED, 'other group')
    if (!this.#pages.has(id) && this.#pages.size >= PEOPLE_MAX) return socket.close(REFUSED, 'full')
    this.#pages.get(id)?.terminate()
    this.#pages.set(id, socket)
    write([socket], this.#board.news.map(lineOf).join(''))
    socket.on('message', data => this.#onMessage(socket, String(data)).catch(() => socket.terminate()))
    socket.on('close', () => {
      if (this.#pages.get(id) !== socket) return
      this.#pages.delete(id)
      this.#board.leave(id)
    })
    this.#board.enter({ id, name: name.trim() || this.#nameOf(request) })
  }

  #nameOf({ socket }: IncomingMessage): string {
    return socket.remoteAddress === socket.localAddress ? this.#userName : 'guest'
  }

  async #onMessage(socket: WebSocket, text: string): Promise<void> {
    const message = parse(text)
    const { live, update, clear } = isRecord(message) ? message : {}
    if (isLive(live)) return this.#board.show(live)
    let change: () => Promise<Answer>
    if (isUpdate(update)) change = () => this.#board.change(update).then(isDone => (isDone ? 'done' : 'gap'))
    else if (isPageNumbers(clear)) change = () => this.#board.clear(clear).then(() => 'done')
    else return socket.close(MALFORMED)
    write([socket], lineOf({ answer: await this.#attempt(change, text.length) }))
  }

  async #attempt(change: () => Promise<Answer>, bytes: number): Promise<Answer> {
    if (this.#waitingBytes + bytes > WAITING_BYTES_MAX) return 'again'
    this.#waitingBytes += bytes
    try {
      return await change()
    } catch {
      return 'again'
    } finally {
      this.#waitingBytes -= bytes
    }
  }
}

const lineOf = (news: News | { readonly answer: Answer }): string => `${JSON.stringify(news)}\n`

function write(sockets: Iterable<WebSocket>, text: string): void {
  const bytes = Buffer.from(text)
  for (const socket of sockets) {
    for (let at = 0; at < bytes.length; at += PIECE_BYTES_MAX) socket.send(bytes.subarray(at, at + PIECE_BYTES_MAX))
    // The page connects again, and receives the whole drawing.
    if (socket.bufferedAmount > UNREAD_BYTES_MAX) socket.terminate()
  }
}
