const RETRY_MS = 500
/** The command sends something every second. After this time without it, the user is told. */
const SILENT_MS = 3_000
/** After this time, the connection is replaced. */
const DEAD_MS = 12_000
/** The code with which the command closes a connection that it refuses. The reason becomes the state. */
const REFUSED = 4_000

/**
 * Keeps a WebSocket to the command open. A stream over HTTP would not do: a browser has only six connections to an
 * address for all its tabs.
 */
export class Connection {
  /** 'opening' at first, then 'open', 'silent', 'closed', or the reason of a refusal: 'full' or 'other group'. */
  state = 'opening'
  #owner
  #socket
  /** Ends the listeners of the current socket. */
  #listening
  #timers = []
  /** Resolves the request that waits for its answer. */
  #answer

  /**
   * @param owner  `greeting()` says who connects, and `receive(news)` takes what the command sends. `changed()` is
   *   called after news, and when the state changes
   */
  constructor(owner) {
    this.#owner = owner
    this.#open()
  }

  get isOpen() {
    return this.state === 'open' && this.#socket.readyState === WebSocket.OPEN
  }

  /** Sends a message that needs no answer. Returns false if there is no connection. */
  tell(message) {
    if (this.#socket.readyState !== WebSocket.OPEN) return false
    this.#socket.send(JSON.stringify(message))
    return true
  }

  /** Resolves with the command's answer, or with undefined if the connection ends. One request may wait at a time. */
  async ask(request) {
    if (!this.tell(request)) return undefined
    const { promise, resolve } = Promise.withResolvers()
    this.#answer = resolve
    return promise
  }

  /** Connects again, with a new greeting. */
  restart() {
    this.#drop()
    this.#open()
  }

  #open() {
    this.#socket = new WebSocket(`ws://${location.host}/board?${new URLSearchParams(this.#owner.greeting())}`)
    this.#socket.binaryType = 'arraybuffer'
    this.#listening = new AbortController()
    const { signal } = this.#listening
    const decoder = new TextDecoder()
    let rest = ''
    const onMessage = ({ data }) => {
      const lines = decoder.decode(data, { stream: true }).split('\n')
      lines[0] = rest + lines[0]
      rest = lines.pop()
      this.#onLines(lines, signal)
    }
    this.#socket.addEventListener('message', onMessage, { signal })
    this.#socket.addEventListener('close', event => this.#onClose(event), { signal })
    this.#watch()
  }

  #onLines(lines, signal) {
    let isChanged = this.state !== 'open'
    this.state = 'open'
    this.#watch()
    for (const line of lines) {
      if (line === '' || signal.aborted) continue
      const news = JSON.parse(line)
      if (news.answer) this.#answer?.(news.answer)
      else this.#owner.receive(news)
      isChanged = true
    }
    if (isChanged) this.#owner.changed()
  }

  #onClose({ code, reason }) {
    this.#drop()
    this.#timers = [setTimeout(() => this.#open(), RETRY_MS)]
    this.state = code === REFUSED ? reason : 'closed'
    this.#owner.changed()
  }

  /** Starts to measure the silence anew. */
  #watch() {
    this.#stopTimers()
    this.#timers = [setTimeout(() => this.#onSilence(), SILENT_MS), setTimeout(() => this.restart(), DEAD_MS)]
  }

  #onSilence() {
    // After some failures, a browser delays each attempt. That says nothing new about the command.
    if (this.state !== 'open' && this.state !== 'opening') return
    this.state = 'silent'
    this.#owner.changed()
  }

  #drop() {
    this.#stopTimers()
    this.#listening.abort()
    this.#socket.close()
    this.#answer?.(undefined)
  }

  #stopTimers() {
    for (const timer of this.#timers) clearTimeout(timer)
  }
}
