import { optionError, TuttiError } from '../../../base/errors.js'
import type { ListedMember } from '../messages.js'
import { isSameList } from '../roster.js'

export interface ChangeCall {
  resolve(): void
  reject(error: unknown): void
}

/** This member's pending calls of `reconfigure`. They all name the same members. */
export class ChangeCalls {
  /** The members that the pending calls ask for. Undefined if no call is pending. */
  wanted: { readonly members: readonly ListedMember[]; readonly epoch: number } | undefined
  readonly #calls = new Set<ChangeCall>()

  /** @throws TuttiError if another call waits for other members */
  add(members: readonly ListedMember[], epoch: number, call: ChangeCall): void {
    if (this.wanted !== undefined && !isSameList(this.wanted.members, members))
      throw optionError('an earlier call of reconfigure waits for other members: abort it first')
    this.wanted ??= { members, epoch }
    this.#calls.add(call)
  }

  remove(call: ChangeCall): void {
    this.#calls.delete(call)
    if (this.#calls.size === 0) this.wanted = undefined
  }

  /**
   * The group has reached an epoch.
   * @param lists  the member lists that the group has had since the epoch in which the calls began
   */
  onEpoch(epoch: number, lists: readonly (readonly ListedMember[])[]): void {
    const { wanted } = this
    if (wanted === undefined) return
    if (lists.some(list => isSameList(list, wanted.members))) this.#settle(call => call.resolve())
    else if (epoch > wanted.epoch) {
      const names = lists.at(-1)!.map(({ name }) => name)
      const problem = `the group has changed to another list of members (${names.join(', ')})`
      this.fail(new TuttiError('ERR_TUTTI_MEMBERS', `${problem}: compare the names and keys, and call again`))
    }
  }

  fail(error: unknown): void {
    this.#settle(call => call.reject(error))
  }

  #settle(settle: (call: ChangeCall) => void): void {
    for (const call of this.#calls) settle(call)
    this.#calls.clear()
    this.wanted = undefined
  }
}
