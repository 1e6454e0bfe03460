import type { LogEntry, LogPort } from '../../../src/base/ports.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../../../src/log/messages-record.js'
import { decodeRecord, RECORD_TYPES } from '../../../src/log/record.js'
import { overriding } from '../../../src/sim/overriding.js'
import { type AgreedView, decodeView } from '../../../src/wire/view-codec.js'
import { numberIn, type Placed } from './history.js'

interface LoggedView {
  readonly view: AgreedView
  /** Of the last message before it. */
  readonly index: number
  /** The numbers of its publications, by index. */
  readonly numbers: Map<number, number>
  /** Set if the survivor of a re-form has never had this view: up to which index it had the same messages. */
  abandonedAfter?: number
}

/** What one log has of its last view. */
interface LogEnd {
  readonly of: LoggedView
  readonly numbers: Map<number, number>
  /** Of its last message. */
  index: number
}

/**
 * The group's history, from the records that its members append to their logs. It forgets nothing, and shares no code
 * with the archive or the tailers.
 */
export class LogModel {
  /** The size of all records that the logs have appended together. */
  bytes = 0
  /** By tag. */
  readonly #views = new Map<number, LoggedView>()
  /** The place of each lineage. A restore or a re-form begins the next one. */
  readonly #lineages = new Map<string, number>()
  /** By host. */
  readonly #ends = new Map<string, LogEnd>()

  /** A view replaces what the earlier ones had after its index. */
  get log(): Placed[] {
    const log: Placed[] = []
    let end = Infinity
    for (const { index: before, numbers } of this.#history.reverse()) {
      for (const [index, number] of numbers) if (index <= end) log.push({ index, number })
      end = Math.min(end, before)
    }
    return log.sort((a, b) => a.index - b.index)
  }

  /**
   * The last index at which the group still has the history of that view. It is infinite unless a restore or a re-form
   * has followed the view.
   */
  sharedUpTo(tag: number): number {
    const own = this.#views.get(tag)
    if (own === undefined) return Infinity
    const later = this.#history.filter(each => this.#lineageOf(each) > this.#lineageOf(own))
    return Math.min(own.abandonedAfter ?? Infinity, ...later.map(({ index }) => index))
  }

  /**
   * A re-form continues from the log of this host, which may have missed views, and may end with messages that the
   * others have never had. Returns the last index up to which it agrees with them.
   */
  continueFrom(host: string): number {
    const { of, numbers, index } = this.#ends.get(host)!
    const history = this.#history
    const missed = history.slice(history.indexOf(of) + 1)
    const sharedUpTo = Math.min(index, ...missed.map(each => each.index))
    for (const view of missed) view.abandonedAfter = sharedUpTo
    for (const [at, number] of numbers) of.numbers.set(at, number)
    return sharedUpTo
  }

  /** Returns a log whose records enter the model. */
  tap(host: string, log: LogPort): LogPort {
    let end: LogEnd | undefined
    const take = ({ type, body: pieces }: LogEntry): void => {
      const body = Buffer.concat(pieces)
      const record = decodeRecord({ number: 0, type, body })
      this.bytes += body.length
      if (record?.type === 'view') {
        const index = Number(record.body.index)
        end = { of: this.#viewOf(decodeView(record.body.view)!, index), numbers: new Map(), index }
        this.#ends.set(host, end)
      }
      // The messages after a cut belong to an earlier view. They are copies, so the model has them.
      else if (record?.type === 'cut') end = undefined
      else if (type === RECORD_TYPES.messages && end !== undefined) addMessages(end, body)
    }
    return overriding(log, {
      append(entries, sync) {
        entries.forEach(take)
        return log.append(entries, sync)
      },
    })
  }

  /**
   * The views that lead to the newest one, in their order. A new server that misses the group founds an empty
   * provisional lineage. That confirms nothing, and gives way to the group.
   */
  get #history(): LoggedView[] {
    return [...this.#views.values()]
      .filter(({ abandonedAfter, view, index }) => abandonedAfter === undefined && !(view.expect > 0 && index === 0))
      .sort((a, b) => this.#lineageOf(a) - this.#lineageOf(b) || a.view.era - b.view.era || a.view.id - b.view.id)
  }

  #lineageOf({ view }: LoggedView): number {
    return this.#lineages.get(view.lineage)!
  }

  #viewOf(view: AgreedView, index: number): LoggedView {
    this.#lineages.getOrInsert(view.lineage, this.#lineages.size)
    return this.#views.getOrInsertComputed(view.tag, () => ({ view, index, numbers: new Map() }))
  }
}

function addMessages(log: LogEnd, body: Buffer): void {
  const { index, count } = messagesHead({ body })
  log.index = index + count - 1
  for (let [i, at] = [0, MESSAGES_HEAD_BYTES]; i < count; i++) {
    const end = at + 4 + body.readUInt32BE(at)
    const number = numberIn(body.toString('latin1', at + 4, end))
    if (number !== undefined) for (const { numbers } of [log, log.of]) numbers.set(index + i, number)
    at = end
  }
}
