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
}

/**
 * The group's history, from the records that its members append to their logs. It forgets nothing, and shares no code
 * with the archive or the tailers.
 */
export class LogModel {
  /** By tag. */
  readonly #views = new Map<number, LoggedView>()

  /** A view replaces what the earlier ones had after its index. */
  get log(): Placed[] {
    const views = [...this.#views.values()].sort((a, b) => a.view.era - b.view.era || a.view.id - b.view.id)
    const log: Placed[] = []
    let end = Infinity
    for (const { index: before, numbers } of views.reverse()) {
      for (const [index, number] of numbers) if (index <= end) log.push({ index, number })
      end = Math.min(end, before)
    }
    return log.sort((a, b) => a.index - b.index)
  }

  /** Returns a log whose records enter the model. */
  tap(log: LogPort): LogPort {
    let current: LoggedView | undefined
    const take = ({ type, body: pieces }: LogEntry): void => {
      const body = Buffer.concat(pieces)
      const record = decodeRecord({ number: 0, type, body })
      if (record?.type === 'view') current = this.#viewOf(decodeView(record.body.view)!, Number(record.body.index))
      // The messages after a cut belong to an earlier view. They are copies, so the model has them.
      else if (record?.type === 'cut') current = undefined
      else if (type === RECORD_TYPES.messages && current !== undefined) addMessages(current, body)
    }
    return overriding(log, {
      append(entries, sync) {
        entries.forEach(take)
        return log.append(entries, sync)
      },
    })
  }

  #viewOf(view: AgreedView, index: number): LoggedView {
    return this.#views.getOrInsertComputed(view.tag, () => ({ view, index, numbers: new Map() }))
  }
}

function addMessages({ numbers }: LoggedView, body: Buffer): void {
  const { index, count } = messagesHead({ body })
  for (let [i, at] = [0, MESSAGES_HEAD_BYTES]; i < count; i++) {
    const end = at + 4 + body.readUInt32BE(at)
    const number = numberIn(body.toString('latin1', at + 4, end))
    if (number !== undefined) numbers.set(index + i, number)
    at = end
  }
}
