import { Message } from '../../../src/base/delivery.js'
import { Harness, type HarnessOptions, type Member, type Packet } from '../engine/harness.js'

interface Loss {
  readonly loses: (packet: Packet) => boolean
  readonly untilMs: number
}

/** A harness in which several things go wrong at once. */
export class Story extends Harness {
  readonly #losses = new Set<Loss>()

  constructor(options: HarnessOptions = {}) {
    super(options)
    this.loses = packet => {
      let isLost = false
      for (const loss of this.#losses) {
        if (loss.untilMs <= this.nowMs) this.#losses.delete(loss)
        // Every condition sees every packet: some of them count.
        else if (loss.loses(packet)) isLost = true
      }
      return isLost
    }
  }

  /** Loses these packets from now on, for so long; returns a function that ends it. */
  losing(loses: (packet: Packet) => boolean, ms = Number.POSITIVE_INFINITY): () => void {
    const loss = { loses, untilMs: this.nowMs + ms }
    this.#losses.add(loss)
    return () => this.#losses.delete(loss)
  }

  /** Loses what `from` sends to `to`; the other direction works. */
  cut(from: string, to: string): () => void {
    return this.losing(packet => packet.from === from && packet.to === to)
  }

  /** Separates the named members from all others. */
  split(...side: string[]): () => void {
    return this.losing(({ from, to }) => side.includes(from) !== side.includes(to))
  }

  heal(): void {
    this.#losses.clear()
  }

  /**
   * The member (null: any member) dies as it sends the `nth` such packet; the first `reach` receivers still get what it
   * sends in that step.
   */
  diesOf(name: string | null, step: string, reach: number, nth = 1): void {
    let victim: string | null = null
    let count = 0
    this.losing(({ from, is }) => {
      if (victim === null && is === step && (name ?? from) === from && ++count === nth) {
        victim = from
        this.crash(from)
      }
      return from === victim && reach-- <= 0
    })
  }

  /** The member dies as it receives one such packet more than `count`. */
  diesWith(name: string, step: string, count: number): void {
    let left = count
    this.losing(packet => {
      if (packet.to === name && packet.is === step && --left < 0) this.crash(name)
      return false
    })
  }

  /** Stops the process; what arrives meanwhile is lost. */
  sleeps(name: string, ms: number): void {
    this.member(name).pausedUntilMs = this.nowMs + ms
    this.losing(({ to }) => to === name, ms)
  }

  /** The process ends together with its host, which refuses no probe any more. */
  vanishes(name: string): void {
    this.member(name).pausedUntilMs = Number.POSITIVE_INFINITY
  }

  member(name: string): Member {
    return this.members.get(name)!
  }

  /** Lets time pass until these members are all voters of one view without others; returns the milliseconds. */
  untilOne(...names: string[]): number {
    return this.until(() => this.isOne(...names))
  }

  /** Whether these members are all voters of one view without others. */
  isOne(...names: string[]): boolean {
    const members = names.map(name => this.member(name))
    const sorted = members.map(({ engine }) => engine.self.name).sort()
    return members.every(
      ({ view, viewKey, voters }) =>
        view.split(' ').sort().join(' ') === sorted.join(' ') &&
        viewKey === members[0].viewKey &&
        voters === names.length,
    )
  }

  /** Promises of safety that the run has broken so far; see `check`. */
  get faults(): string[] {
    return this.check()
  }
}

/** The views that a member installed, by their members' names. */
export const viewsOf = ({ log }: Member): string[] =>
  log.filter(line => line.startsWith('view')).map(line => line.replace(/^view \d+: /, ''))

/**
 * The messages of the group as they came to a member: `1 a: text` with the index in total order, `- a: text` without;
 * `!` for a safe message, `?` for one that only the close of the view made safe.
 */
export function deliveriesOf({ record }: Member): string[] {
  return record.flatMap(({ event }) => {
    if (!(event instanceof Message) || event.type === 'told') return []
    const mark = event.safe === true ? '!' : event.safe === 'close' ? '?' : ''
    const text = event.length > 60 ? `${event.length} bytes` : event.text()
    return [`${event.index ?? '-'} ${event.from.name}: ${text}${mark}`]
  })
}
