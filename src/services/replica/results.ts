import { messageOf, TuttiError } from '../../errors.js'
import { STATE, unpackState, withWriter } from '../msgpack/index.js'
import { RESERVED } from '../msgpack/types.js'

/** The packed value of `reply`, with one character for each byte. */
export type EncodedResult = string

export const NO_RESULT: EncodedResult = ''
/** Followed by the reason why the value could not be encoded. */
const FAILURE = String.fromCharCode(RESERVED)
/** The result of a repetition that was not applied, because its first result may have been forgotten. */
export const FORGOTTEN: EncodedResult = FAILURE

/** Never throws: only some members encode a result, and `apply` must take the same course at all of them. */
export function encodeResult(value: unknown): EncodedResult {
  try {
    return withWriter(writer => {
      writer.write(value, STATE)
      return writer.latin1()
    })
  } catch (error) {
    return FAILURE + messageOf(error)
  }
}

/** @throws TuttiError  the error with which the call rejects */
export function decodeResult(result: EncodedResult): unknown {
  if (result === NO_RESULT) return undefined
  if (result[0] !== FAILURE) return unpackState(Buffer.from(result, 'latin1'))
  if (result !== FORGOTTEN)
    throw new TuttiError('ERR_TUTTI_STATE', `the change was applied, but its reply is not data: ${result.slice(1)}`)
  throw new TuttiError(
    'ERR_TUTTI_FATE_UNKNOWN',
    'this member was separated from the group, which may no longer have the result of the change: check the state before you repeat it',
  )
}

/** The results of the latest changes with an id. Only changes in total order alter it, so all copies are equal. */
export class ResultTable {
  /** The number of results that were dropped, oldest first. */
  forgotten: number
  readonly #byId = new Map<string, EncodedResult>()
  /**
   * Points at the oldest id. A new iterator would have to pass all deleted entries. One that is not advanced keeps the
   * Map's earlier tables alive, so it begins with the first deletion.
   */
  #oldest: Iterator<string> | undefined

  constructor(forgotten = 0) {
    this.forgotten = forgotten
  }

  /** The number of results that were ever added. */
  get recorded(): number {
    return this.forgotten + this.#byId.size
  }

  get(id: string): EncodedResult | undefined {
    return this.#byId.get(id)
  }

  /** @param sizeMax  at least 1 */
  add(id: string, result: EncodedResult, sizeMax: number): void {
    const byId = this.#byId.set(id, result)
    for (; byId.size > sizeMax; this.forgotten++) {
      this.#oldest ??= byId.keys()
      byId.delete(this.#oldest.next().value)
    }
  }

  /** A copy, from the oldest to the newest. */
  list(): [ids: string[], results: EncodedResult[]] {
    return [[...this.#byId.keys()], [...this.#byId.values()]]
  }
}
