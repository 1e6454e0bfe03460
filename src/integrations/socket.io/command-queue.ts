import { randomBytes } from 'node:crypto'
import { TuttiError } from 'tutti'
import { Fifo } from '../../runtime/fifo.js'

/**
 * An encoded command. Servers keep it if its id is a string. `isRepeated` means that they may have received it before.
 */
export type EncodedCommand = readonly [id: Id | null, isRepeated: boolean, command: Uint8Array]
type Id = string | number

interface PendingCommand {
  readonly id: Id
  readonly bytes: Uint8Array
  readonly done?: (() => void) | undefined
  isRepeated: boolean
}

/**
 * The maximum number of commands in flight. The group refuses a sender with too many waiting calls, and `io.emit`
 * cannot wait.
 */
const WINDOW = 1_024
const WINDOW_BYTES = 16 * 1024 * 1024
export const BACKLOG_BYTES_MAX = 256 * 1024 * 1024
/** The approximate memory that a waiting command takes in addition to its bytes. */
export const OVERHEAD_BYTES = 512

/**
 * Holds the commands of this server from the call until they are delivered back in the total order. It starts paused.
 */
export class CommandQueue {
  /** The number of commands that have been completed. */
  settled = 0
  readonly #submit: (change: EncodedCommand) => Promise<void>
  readonly #report: (error: unknown) => void
  readonly #idPrefix = randomBytes(6).toString('base64')
  readonly #inFlight = new Map<unknown, PendingCommand>()
  #backlog = new Fifo<PendingCommand>()
  #orphans: PendingCommand[] = []
  #backlogBytes = 0
  #inFlightBytes = 0
  #lastNumber = 0
  #isPaused = true

  constructor(submit: (change: EncodedCommand) => Promise<void>, report: (error: unknown) => void) {
    this.#submit = submit
    this.#report = report
  }

  /** Whether this server has sent the kept command with that id, perhaps under another incarnation. */
  isOwn(id: string): boolean {
    return id.startsWith(this.#idPrefix)
  }

  /** @param done  called when the command has been delivered back, or never will be */
  add(bytes: Uint8Array, isKept: boolean, done?: () => void): void {
    if (this.#backlogBytes > BACKLOG_BYTES_MAX) {
      const why =
        'the Socket.IO adapter has a backlog of 256 MiB, so further calls do not reach the other Socket.IO servers. ' +
        'Check whether the group is blocked, for example with `tutti top`'
      this.#report(new TuttiError('ERR_TUTTI_STATE', why))
      return done?.()
    }
    const number = ++this.#lastNumber
    this.#backlog.push({ id: isKept ? `${this.#idPrefix}${number}` : number, bytes, done, isRepeated: false })
    this.#backlogBytes += bytes.length + OVERHEAD_BYTES
    this.#pump()
  }

  /** Completes a command that has been delivered back, or never will be. */
  settle(id: unknown): void {
    const command = this.#inFlight.get(id)
    if (command === undefined) return
    this.#inFlight.delete(id)
    this.#inFlightBytes -= command.bytes.length
    this.settled++
    command.done?.()
    // Do not send from within a delivery of the group.
    if (this.#backlogBytes > 0) queueMicrotask(() => this.#pump())
  }

  /**
   * Records a command that was delivered here, but is missing from the history that this server has adopted. `resume`
   * resends it.
   */
  onOrphaned(id: string, bytes: Uint8Array): void {
    this.#orphans.push({ id, bytes, isRepeated: true })
  }

  pause(): void {
    this.#isPaused = true
  }

  /**
   * Resumes sending. The commands in flight may have been lost, so the kept ones are resent ahead of the backlog, and
   * the others are given up.
   */
  resume(): void {
    for (const id of this.#inFlight.keys()) if (typeof id !== 'string') this.settle(id)
    const repeated = [...this.#orphans.splice(0), ...this.#inFlight.values()]
    this.#backlog = new Fifo([...repeated, ...this.#backlog.peek()])
    for (const command of repeated) {
      command.isRepeated = true
      this.#backlogBytes += command.bytes.length + OVERHEAD_BYTES
    }
    this.#inFlight.clear()
    this.#inFlightBytes = 0
    this.#isPaused = false
    this.#pump()
  }

  #pump(): void {
    while (
      !this.#isPaused &&
      this.#inFlight.size < WINDOW &&
      this.#inFlightBytes < WINDOW_BYTES &&
      this.#backlogBytes > 0
    ) {
      const command = this.#backlog.shift()!
      const { id, isRepeated, bytes } = command
      this.#backlogBytes -= bytes.length + OVERHEAD_BYTES
      // An orphan may still have been in flight, and is then in the backlog twice.
      if (!this.#inFlight.has(id)) this.#inFlightBytes += bytes.length
      this.#inFlight.set(id, command)
      this.#submit([id, isRepeated, bytes]).catch(error => {
        this.settle(id)
        this.#report(error)
      })
    }
  }
}
