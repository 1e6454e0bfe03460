import { aborted, checkSignal, onAbort } from '../../base/async.js'
import { invariant, type TuttiError } from '../../base/errors.js'
import { ByzantineEngine } from '../../protocol/byzantine/engine.js'
import type { ListedMember } from '../../protocol/byzantine/messages.js'
import { publicKeysOf, type Roster } from '../../protocol/byzantine/roster.js'
import type { ReconfigureOptions } from '../../runtime/byzantine-options.js'
import type { MemberContext } from '../../runtime/context.js'
import { checkKeys, checkMemberList } from '../../runtime/options.js'
import type { Service } from '../../runtime/service.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import type { Pending } from '../../runtime/wait-monitor.js'

export const MEMBERS_CHANNEL = 'tutti:byzantine-members'
const OPTIONS = new Set(['members', 'signal'])

/** The calls of `Group.reconfigure`. The engine carries them out, so the channel has no messages. */
export class Reconfigurer implements Service {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #engine: ByzantineEngine
  readonly #listed: Roster

  constructor(channel: ServiceChannel, context: MemberContext, listed: Roster) {
    invariant(context.engine instanceof ByzantineEngine, 'only a Byzantine group has a list of members')
    this.#channel = channel
    this.#context = context
    this.#engine = context.engine
    this.#listed = listed
  }

  get pending(): Pending | null {
    const nowMs = this.#context.clock.now()
    const absence = this.#engine.absence(nowMs)
    if (absence !== undefined) return { call: 'reconfigure', reason: 'members', ...absence }
    const missing = this.#engine.missingApprovals(nowMs)
    if (missing === undefined) return null
    const { count, members } = missing
    const remedy =
      `the new list of members needs the approval of ${count} more of ${members.join(', ')}. ` +
      'Call reconfigure there with the same list, or run `tutti reconfigure` with their keys'
    return { call: 'reconfigure', reason: 'members', members, remedy }
  }

  /** See `Group.reconfigure`. */
  async reconfigure(options: ReconfigureOptions): Promise<void> {
    const { lifecycle, waits, driver } = this.#context
    checkKeys('options', options, OPTIONS)
    const { members, signal } = options
    checkSignal(signal)
    const keys = publicKeysOf(this.#listed.signatures)
    const listed = checkMemberList('members', members)
      .sort()
      .map((name): ListedMember => ({ name, key: keys.encode(`members.${name}`, members[name]) }))
    lifecycle.check(signal)
    const call = Promise.withResolvers<void>()
    this.#engine.reconfigure(listed, call)
    const detach = onAbort(signal, () => {
      this.#engine.changes.remove(call)
      call.reject(aborted(signal!))
    })
    waits.begin()
    driver.wake()
    await call.promise.finally(detach)
  }

  onTold(): void {
    this.#channel.countMalformed()
  }

  close(error: TuttiError): void {
    this.#engine.changes.fail(error)
  }
}
