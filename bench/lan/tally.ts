import type { LanSettings } from './settings.js'

/** A message of the load begins with a zero, its sender and number, and how many of another sender it follows. */
const [SENDER_AT, CAUSE_AT, NUMBER_AT, CAUSES_AT] = [1, 2, 4, 8]
export const LAN_SIZE_MIN = 12

export const isLoad = (data: Buffer): boolean => data[0] === 0

/** Numbers the messages of a run, and checks their count and order at one member. */
export class LanTally {
  sent = 0
  delivered = 0
  /** Of the sequence of senders. In total order, it ends up equal at all members. */
  digest = 0
  /** The first violation. */
  fault: string | undefined
  readonly #settings: LanSettings
  /** By sender, modulo 2^32. */
  readonly #counts: Int32Array
  readonly #excused = new Set<string>()
  readonly #message: Buffer

  constructor(settings: LanSettings) {
    this.#settings = settings
    this.#counts = new Int32Array(settings.members)
    this.#message = Buffer.alloc(settings.size)
  }

  /** The message with the number `sent`. Its memory is used again. */
  next(sender: number): Buffer {
    const message = this.#message
    const cause = this.sent % this.#settings.senders
    message[SENDER_AT] = sender
    message[CAUSE_AT] = cause
    message.writeInt32LE(this.sent | 0, NUMBER_AT)
    message.writeInt32LE(this.#counts[cause], CAUSES_AT)
    return message
  }

  onMessage(from: string, data: Buffer): void {
    const { size, order } = this.#settings
    if (data.length !== size) return this.#fail(from, `a message of ${from} with ${data.length} bytes`)
    const sender = data[SENDER_AT]
    const number = data.readInt32LE(NUMBER_AT)
    const due = this.#counts[sender]
    if (number !== due) this.#fail(from, `message ${number} of ${from} in place of message ${due}`)
    if (order === 'causal' && ((data.readInt32LE(CAUSES_AT) - this.#counts[data[CAUSE_AT]]) | 0) > 0)
      this.#fail(from, `message ${number} of ${from} before one that it follows`)
    this.#counts[sender] = number + 1
    this.digest = (Math.imul(this.digest, 16_777_619) + sender + 1) | 0
    this.delivered++
  }

  onEnd(from: string, sender: number, sent: number): void {
    const count = this.#counts[sender]
    if (count !== (sent | 0)) this.#fail(from, `${count} of the ${sent} messages of ${from}`)
  }

  /** That member and this one have been in different views, so messages may be missing. */
  excuse(name: string): void {
    this.#excused.add(name)
  }

  #fail(from: string, what: string): void {
    if (!this.#excused.has(from)) this.fault ??= what
  }
}
