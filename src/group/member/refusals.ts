import { optionError, type TuttiError } from '../../base/errors.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import { type OneHost, strictOptionOf } from '../../runtime/one-host.js'
import { isClientIn } from '../../wire/clients.js'
import { serverCount } from '../../wire/stakeholders.js'
import { limitsVoters } from '../../wire/standby.js'
import { SURGE_MS } from '../../wire/timing.js'
import type { AgreedView } from '../../wire/view-codec.js'

const CONTINUES =
  "the group has partition: 'continue', so it can discard committed writes, but this member has partition: " +
  "'majority', the default. To accept that, pass partition: 'continue' (--partition continue). Otherwise stop all " +
  "members, and create the group with partition: 'majority'. `tutti receive` and `tutti draw` create theirs with " +
  "'continue', so start them last, or with --client"

const STOPS =
  "the group has partition: 'majority', but this member has partition: 'continue'. To join it, pass " +
  "partition: 'majority' (--partition majority). To change the group's value, stop all members, and start one " +
  'with the new value first'

function omitsServers({ roster, servers }: AgreedView): TuttiError {
  const value = roster?.join(',') ?? servers
  return optionError(
    'the group has `servers`, but this member omits that option. Alone, it would create a second group. ' +
      `If it is a server, pass servers: ${roster ? `'${value}'` : value} (--servers ${value}). ` +
      'Otherwise pass voter: false (--client)',
  )
}

/** Makes a member leave if its options do not fit the group that it has entered. */
export class Refusals implements MemberPart {
  readonly #context: MemberContext
  readonly #oneHost: OneHost
  readonly #refuse: (refusal: TuttiError) => void
  /** This member is a guest, and the group has had all its servers without it. */
  #isLeftOver = false

  constructor(context: MemberContext, oneHost: OneHost, refuse: (refusal: TuttiError) => void) {
    this.#context = context
    this.#oneHost = oneHost
    this.#refuse = refuse
  }

  onView({ agreed }: ViewEvent): void {
    const refusal = this.#ofPartition(agreed) ?? this.#ofServers(agreed) ?? this.#ofStrictOption()
    if (refusal !== undefined) this.#refuse(refusal)
  }

  /** Each view counts, because a rejoin or a merge can lead into a group that another member has created. */
  #ofPartition(view: AgreedView): TuttiError | undefined {
    const { rules, takesPartition } = this.#context.options
    if (takesPartition || rules.continues === view.continues) return undefined
    return optionError(view.continues ? CONTINUES : STOPS)
  }

  /**
   * A voter without `servers` cannot join a group that has them. One that was there first is a *guest*. It stays while
   * a rolling restart introduces the option, and for the time of a rollout after the last server has come.
   */
  #ofServers(view: AgreedView): TuttiError | undefined {
    const { options, lifecycle, rank, driver } = this.#context
    const self = view.members[rank]
    if (options.servers !== undefined || !limitsVoters(view) || self === undefined || isClientIn(view, self))
      return undefined
    if (!lifecycle.hasJoined) return omitsServers(view)
    if (this.#isLeftOver || !self.isGuest || serverCount(view) < view.servers!) return undefined
    this.#isLeftOver = true
    driver.after(SURGE_MS, () => this.#refuse(omitsServers(view)))
    return undefined
  }

  /** Fails `join` if an option makes this member strict, and it may not be. */
  #ofStrictOption(): TuttiError | undefined {
    const { options, lifecycle } = this.#context
    const option = strictOptionOf(options)
    if (option === undefined || lifecycle.hasJoined || lifecycle.isLeaving) return undefined
    return this.#oneHost.claim(option)
  }
}
