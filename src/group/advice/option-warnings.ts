import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { CheckedOptions } from '../../runtime/options.js'
import { Topology } from '../../wire/topology.js'
import type { AgreedView } from '../../wire/view-codec.js'

/**
 * Matches white space at either end, and characters that are invisible or look like a space, except inside an emoji.
 */
const INVISIBLE =
  /^ | $|(?! |(?<=[\p{Extended_Pictographic}\p{Emoji_Modifier}]\ufe0f?)(?:\u200d|\ufe0f))[\p{White_Space}\p{Cc}\p{Default_Ignorable_Code_Point}]/u

const NAMES: Readonly<Record<string, string>> = {
  ' ': 'a space at one end',
  '\t': 'a tab',
  '\n': 'a line feed',
  '\r': 'a carriage return',
  '\u00a0': 'a no-break space',
  '\ufeff': 'a byte order mark',
}

/**
 * Says why a group name differs from the one that it looks like. The name stays as it is, because logs depend on it.
 */
export function invisibleDifference(name: string): string | undefined {
  const effect = 'It does not match a group name that merely looks the same'
  const [character] = INVISIBLE.exec(name) ?? []
  if (character !== undefined) {
    const code = character.codePointAt(0)!.toString(16).toUpperCase().padStart(4, '0')
    const cause = `${NAMES[character] ?? 'an invisible character'} (U+${code})`
    return (
      `the name has ${cause}. ${effect}. ` +
      'Remove the character, unless the other members or an existing log have it too'
    )
  }
  if (name === name.normalize()) return undefined
  const cause = 'a decomposed accent, or is otherwise not in Unicode form NFC'
  return (
    `the name has ${cause}. ${effect}. ` +
    'Pass name.normalize(), unless the other members or an existing log have this form too'
  )
}

/** Compares this member's options with those of each view. After a merge, another founder's values apply. */
export class OptionWarnings implements MemberPart {
  readonly #context: MemberContext
  /** The last warning about group-wide options. */
  #ignored: string | undefined
  #hasAdvised = false

  constructor(context: MemberContext) {
    this.#context = context
  }

  onView({ agreed: view }: ViewEvent): void {
    const { options, reporter, self } = this.#context
    const ignored = ignoredOptions(options, view)
    if (ignored !== undefined && ignored !== this.#ignored) reporter.warn('TUTTI_OPTION_IGNORED', ignored)
    this.#ignored = ignored
    // A warning from one member is enough.
    const isSenior = view.members[0].incarnation === self.incarnation
    const advice = isSenior && options.votersMax === undefined ? tooManyVoters(view) : undefined
    if (advice !== undefined && !this.#hasAdvised) reporter.warn('TUTTI_LARGE_GROUP', advice)
    this.#hasAdvised ||= advice !== undefined
  }
}

/** With more voters than this, heartbeats are a noticeable load. */
const UNLIMITED_VOTERS_MAX = 32

/** Recommends `votersMax` if a large group lacks it. Clients that are followers anyway do not count. */
export function tooManyVoters(view: AgreedView): string | undefined {
  const { coreSize, hasFollowers } = new Topology(view)
  if (view.votersMax !== undefined || coreSize <= UNLIMITED_VOTERS_MAX) return undefined
  return (
    `${hasFollowers ? '' : 'all '}${coreSize} members send heartbeats to each other, which does not scale. ` +
    'Set `votersMax`, for example to 7'
  )
}

type GroupWide = Pick<AgreedView, 'failureTimeoutMs' | 'slowMs' | 'messageBytesMax'>

const asWritten = ({ failureTimeoutMs, slowMs, messageBytesMax }: GroupWide) => ({
  failureTimeoutMs,
  slowMember: slowMs === 0 ? "'wait'" : `{ afterMs: ${slowMs}, then: 'exclude' }`,
  'limits.messageBytesMax': messageBytesMax,
})

/** Names the group-wide options that this member has set to other values than its group's. */
function ignoredOptions(
  { explicit, rules, messageBytesMax, voter }: CheckedOptions,
  view: AgreedView,
): string | undefined {
  const own = asWritten({ ...rules, messageBytesMax })
  const agreed = asWritten(view)
  const differing = explicit.filter(option => own[option] !== agreed[option])
  const ignored = differing
    .filter(option => option !== 'failureTimeoutMs')
    .map(option => `${option}: ${own[option]} has no effect, because the group was created with ${agreed[option]}`)
  const timeout = differing.includes('failureTimeoutMs') ? [ignoredTimeout(own.failureTimeoutMs, voter, view)] : []
  if (ignored.length === 0) return timeout[0]
  const remedy = view.logged
    ? 'create a new group with `tutti backup` and `tutti restore`, because the logs keep the old value'
    : 'stop all members, including witnesses and pipes, and start one with the new value first'
  return [`${ignored.join('; ')}. To change that, ${remedy}`, ...timeout].join('. ')
}

function ignoredTimeout(ownMs: number, isVoter: boolean, view: AgreedView): string {
  const fact = `failureTimeoutMs: ${ownMs} has no effect, and the group uses ${view.failureTimeoutMs}`
  if (!isVoter) return `${fact}. A client (voter: false) cannot change this value`
  return (
    `${fact}. That higher value applies until the members that set it have left, ` +
    'or have restarted with a lower value'
  )
}
