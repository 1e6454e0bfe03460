import { optionError, type TuttiError } from '../../base/errors.js'
import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import { type OneHost, strictOptionOf } from '../../runtime/one-host.js'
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

/** Makes a member leave if its options do not fit the group that it has entered. */
export class Refusals implements MemberPart {
  readonly #context: MemberContext
  readonly #oneHost: OneHost
  readonly #refuse: (refusal: TuttiError) => void

  constructor(context: MemberContext, oneHost: OneHost, refuse: (refusal: TuttiError) => void) {
    this.#context = context
    this.#oneHost = oneHost
    this.#refuse = refuse
  }

  onView({ agreed }: ViewEvent): void {
    const refusal = this.#ofPartition(agreed) ?? this.#ofStrictOption()
    if (refusal !== undefined) this.#refuse(refusal)
  }

  /** Each view counts, because a rejoin or a merge can lead into a group that another member has created. */
  #ofPartition(view: AgreedView): TuttiError | undefined {
    const { rules, takesPartition } = this.#context.options
    if (takesPartition || rules.continues === view.continues) return undefined
    return optionError(view.continues ? CONTINUES : STOPS)
  }

  /** Fails `join` if an option makes this member strict, and it may not be. */
  #ofStrictOption(): TuttiError | undefined {
    const { options, lifecycle } = this.#context
    const option = strictOptionOf(options)
    if (option === undefined || lifecycle.hasJoined || lifecycle.isLeaving) return undefined
    return this.#oneHost.refusalOf(option)
  }
}
