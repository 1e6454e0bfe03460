import { DgramAsPromised, type SocketAsPromised } from 'dgram-as-promised'
import type { Endpoint } from '../../base/types.js'
import { hostOf, type InterfaceAddress } from '../addresses/interfaces.js'
import { RUNTIME, rethrowing } from '../process/runtime.js'
import { isFree } from './udp-socket.js'

const SOCKETS_MAX = 64
/** How long a socket stays open after the last probe. */
const IDLE_MS = 2_000
/** How long a probe of this host waits for an answer or a refusal before it tries to bind the port. */
const BIND_AFTER_MS = 20

/** On Windows, libuv discards "port unreachable". Deno only pretends to connect a socket, so it never gets one. */
const areRefusalsReported = (): boolean => process.platform !== 'win32' && RUNTIME !== 'deno'

type Host = Pick<InterfaceAddress, 'family' | 'address'>

interface Probing {
  readonly promised: SocketAsPromised
  isConnected: boolean
  /** Whether the last probe was answered. */
  isAnswered: boolean
  /** The packet to send once the socket is connected. */
  waiting: Uint8Array
  idle: NodeJS.Timeout
  binding?: NodeJS.Timeout | undefined
}

/**
 * Short-lived sockets that probe whether a process is alive, one for each endpoint. If the process has ended, its host
 * answers with ICMP "port unreachable". The system passes that answer on only to a connected socket.
 *
 * A firewall can send that answer too, so on this host a process counts as dead only if its port can be bound.
 * Where the answer is not reported, only processes on this host are found dead.
 */
export class ProbeSockets {
  readonly #host: Host
  readonly #onRefused: (endpoint: Endpoint) => void
  readonly #onAnswer: (bytes: Uint8Array, from: Endpoint) => void
  readonly #sockets = new Map<string, Probing>()

  constructor(
    host: Host,
    onRefused: (endpoint: Endpoint) => void,
    onAnswer: (bytes: Uint8Array, from: Endpoint) => void,
  ) {
    this.#host = host
    this.#onRefused = onRefused
    this.#onAnswer = onAnswer
  }

  /** Whether a socket can be spared for a probe on which no suspicion waits. */
  get hasSpare(): boolean {
    return this.#sockets.size < SOCKETS_MAX / 2
  }

  /** Returns false if no socket is left for this endpoint. */
  probe(to: Endpoint, bytes: Uint8Array): boolean {
    const key = `${to.address} ${to.port}`
    let probing = this.#sockets.get(key)
    if (probing === undefined) {
      if (this.#sockets.size === SOCKETS_MAX) return false
      probing = this.#open(key, to, bytes)
    }
    probing.idle.refresh()
    if (probing.isConnected) this.#send(probing, to, bytes)
    else probing.waiting = bytes
    // The timer wakes the process even if it is cancelled. Where refusals arrive, a process that answers needs none.
    const isRoutine = probing.isAnswered && areRefusalsReported()
    probing.isAnswered = false
    if (!isRoutine && this.#isLocal(to)) this.#bindAfter(BIND_AFTER_MS, probing, to)
    return true
  }

  #isLocal({ address }: Endpoint): boolean {
    return hostOf(address) === this.#host.address
  }

  #bindAfter(ms: number, probing: Probing, to: Endpoint): void {
    probing.binding ??= setTimeout(() => this.#bind(probing, to), ms).unref()
  }

  async #bind(probing: Probing, to: Endpoint): Promise<void> {
    const isGone = await isFree(this.#host.family, to.address, to.port)
    const isWanted = probing.binding !== undefined
    cancelBinding(probing)
    if (isGone && isWanted) this.#onRefused(to)
  }

  close(): void {
    for (const key of [...this.#sockets.keys()]) this.#close(key)
  }

  #open(key: string, to: Endpoint, waiting: Uint8Array): Probing {
    const promised = DgramAsPromised.createSocket(this.#host.family === 6 ? 'udp6' : 'udp4')
    const probing: Probing = {
      promised,
      isConnected: false,
      isAnswered: false,
      waiting,
      idle: setTimeout(() => this.#close(key), IDLE_MS).unref(),
    }
    this.#sockets.set(key, probing)
    promised.socket.on('error', error => {
      this.#onError(probing, error, to)
      // The connection failed, for example without a route. The next probe opens a new socket.
      if (!probing.isConnected && this.#sockets.get(key) === probing) this.#close(key)
    })
    const onAnswer = (bytes: Buffer): void => {
      probing.isAnswered = true
      cancelBinding(probing)
      this.#onAnswer(new Uint8Array(bytes), to)
    }
    promised.socket.on('message', rethrowing(onAnswer))
    promised.socket.once('connect', () => {
      probing.isConnected = true
      if (this.#sockets.get(key) === probing) this.#send(probing, to, probing.waiting)
    })
    promised.socket.connect(to.port, to.address)
    return probing
  }

  #send(probing: Probing, to: Endpoint, bytes: Uint8Array): void {
    probing.promised.socket.send(bytes, error => {
      if (error) this.#onError(probing, error, to)
    })
  }

  #onError(probing: Probing, error: Error, to: Endpoint): void {
    // Other errors, such as a missing route or a full buffer, do not mean that the process has ended.
    if ((error as NodeJS.ErrnoException).code !== 'ECONNREFUSED') return
    cancelBinding(probing)
    if (this.#isLocal(to)) this.#bindAfter(0, probing, to)
    else this.#onRefused(to)
  }

  #close(key: string): void {
    const probing = this.#sockets.get(key)
    if (probing === undefined) return
    this.#sockets.delete(key)
    clearTimeout(probing.idle)
    cancelBinding(probing)
    // The error listener stays, because a packet under way may still fail.
    probing.promised.close().catch(() => {})
  }
}

function cancelBinding(probing: Probing): void {
  clearTimeout(probing.binding)
  probing.binding = undefined
}
