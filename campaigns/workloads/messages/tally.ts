import type { Message } from '../../../src/base/delivery.js'
import type { GroupState, Snapshot } from '../../../src/base/types.js'
import type { ScheduledState } from './state-plan.js'

/**
 * The state of an application that counts all messages of its group. It depends on the order of those in total order,
 * but not on that of the others. Joiners receive it with filler, so that the transfer takes time.
 */
export class MessageTally implements GroupState {
  #messages = 0
  /** Does not depend on the order of the messages. */
  #sum = 0
  /** Depends on the order. */
  #chain = 0
  /** The process that began with an empty state. If all members that have the state fail, another process begins. */
  origin: string
  /** Number of states that this application has received. */
  restored = 0
  readonly #plan: ScheduledState
  readonly #sleep: (ms: number) => Promise<void>

  constructor(origin: string, plan: ScheduledState, sleep: (ms: number) => Promise<void>) {
    this.origin = origin
    this.#plan = plan
    this.#sleep = sleep
  }

  /** Equal for equal states. */
  get digest(): string {
    return `${this.#messages} ${this.#sum} ${this.#chain} ${this.origin}`
  }

  add({ from, order, index, length, data }: Message<'message'>): void {
    const hash = hashOf(`${from.name} ${order} ${length} ${data.toString('latin1', 0, 24)}`)
    this.#messages++
    if (index === undefined) this.#sum = (this.#sum + hash) >>> 0
    else this.#chain = hashOf(`${this.#chain} ${index} ${hash}`)
  }

  /** Called when the log is replayed from its beginning. */
  reset(): void {
    this.#messages = this.#sum = this.#chain = 0
  }

  snapshot(): Snapshot {
    const { digest } = this
    const { bytes, partMs } = this.#plan
    const filler = fillerOf(digest, bytes)
    return partMs === 0
      ? [`${digest}\n`, filler]
      : this.#slowly([Buffer.from(`${digest}\n`), ...halves(filler)], partMs)
  }

  async restore(chunks: AsyncIterable<Buffer>): Promise<void> {
    const parts: Buffer[] = []
    for await (const chunk of chunks) parts.push(chunk)
    if (this.#plan.restoreMs > 0) await this.#sleep(this.#plan.restoreMs)
    const whole = Buffer.concat(parts)
    const end = whole.indexOf('\n')
    const digest = whole.toString('latin1', 0, end)
    if (!whole.subarray(end + 1).equals(fillerOf(digest, this.#plan.bytes))) throw new Error('the state is damaged')
    const [messages, sum, chain, origin] = digest.split(' ')
    ;[this.#messages, this.#sum, this.#chain] = [messages, sum, chain].map(Number)
    this.origin = origin
    this.restored++
  }

  async *#slowly(parts: readonly Buffer[], partMs: number): AsyncGenerator<Buffer> {
    for (const part of parts) {
      await this.#sleep(partMs)
      yield part
    }
  }
}

const halves = (bytes: Buffer): Buffer[] => {
  const half = Math.floor(bytes.length / 2)
  return [bytes.subarray(0, half), bytes.subarray(half)]
}

const fillerOf = (digest: string, bytes: number): Buffer => Buffer.alloc(bytes, `${digest} `)

/** FNV-1a, 32 bits. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash >>> 0
}
