import { SeededRandom, shuffled } from '../../../src/sim/random.js'
import { type Fault, type Verdict, victimsOf } from './fault.js'
import { drawLayout, HOSTS, type Layout, membersOn, type Program, serversOf } from './layout.js'

export interface TimedFault {
  readonly fault: Fault
  /** The fault strikes while the group recovers from the previous one. */
  readonly hitsRecovery?: boolean
  /** From the beginning of the episode, or of that recovery. */
  readonly afterMs: number
  readonly forMs: number
}

/** One fault, or two that overlap or follow each other closely. The group must recover before the next episode. */
export type Episode = readonly TimedFault[]

export interface Schedule {
  readonly seed: number
  readonly seconds: number
  readonly layout: Layout
  /** Links that come up only after the first start. */
  readonly lateLinks?: { readonly hosts: readonly number[]; readonly forMs: number }
  readonly episodes: readonly Episode[]
}

const FAULT_MS_MIN = 200
const FAULT_MS_MAX = 10_000
const SECOND_FAULT_MS_MAX = 6_000
/** About how long a member takes to join, or to heal its log. */
const RECOVERING_MS = 1_200
/** Longer than a majority may take to go on by itself. */
const LONG_FAULT_MS = 15_000
const LONG_KINDS: readonly Fault['kind'][] = ['firewall', 'no-arp', 'reboot', 'kill', 'pause']
// biome-ignore format: each line is as likely as another kind of fault
const FIREWALLS: readonly (readonly [incoming: Verdict, outgoing: Verdict][])[] = [
  [['drop', 'accept'], ['accept', 'drop']],
  [['reject', 'accept'], ['accept', 'reject']],
  [['drop', 'drop'], ['reject', 'reject'], ['drop', 'reject']],
  // The others take the host's members for dead, while these notice nothing.
  [['reject', 'drop']],
]
/** The usual time between two episodes. */
const BREAK_MS = 3_000

/** @param seconds  about how long the episodes take together */
export function scheduleOf(seed: number, program: Program, seconds: number): Schedule {
  const random = new SeededRandom(seed)
  const layout = drawLayout(random, program)
  const lateLinks = random.chance(0.2) ? { hosts: oneOrAll(random), forMs: drawMs(random, 4_000) } : undefined
  const episodes: Episode[] = []
  for (let leftMs = seconds * 1000; leftMs > BREAK_MS || episodes.length === 0;) {
    const episode = drawEpisode(random, layout, leftMs)
    episodes.push(episode)
    const ends = episode.map(
      ({ hitsRecovery, afterMs, forMs }) => (hitsRecovery ? episode[0].forMs : 0) + afterMs + forMs,
    )
    leftMs -= Math.max(...ends) + BREAK_MS
  }
  return { seed, seconds, layout, lateLinks, episodes }
}

function drawEpisode(random: SeededRandom, layout: Layout, leftMs: number): Episode {
  const fault = drawFault(random, layout)
  const isLong = leftMs >= LONG_FAULT_MS && LONG_KINDS.includes(fault.kind) && random.chance(0.3)
  const first = { fault, afterMs: 0, forMs: isLong ? LONG_FAULT_MS : drawMs(random, Math.min(leftMs, FAULT_MS_MAX)) }
  const other = drawFault(random, layout)
  const forMs = drawMs(random, Math.min(leftMs, SECOND_FAULT_MS_MAX))
  if (random.chance(0.3) && canFollow(fault, other, layout))
    return [first, { fault: other, hitsRecovery: true, afterMs: drawMs(random, RECOVERING_MS) - FAULT_MS_MIN, forMs }]
  if (random.chance(0.5) || !canOverlap(fault, other, layout)) return [first]
  return [first, { fault: other, afterMs: random.below(first.forMs + 500), forMs }]
}

function drawFault(random: SeededRandom, layout: Layout): Fault {
  const [host, peer] = shuffled(random, HOSTS)
  const names = shuffled(random, membersOn(layout))
  const killsMax = layout.program !== 'lan' ? names.length : Math.floor((names.length - 1) / 2)
  const some = (max: number) => names.slice(0, random.chance(0.6) ? 1 : 1 + random.below(max))
  const firewall = (choices: (typeof FIREWALLS)[number]): Fault => {
    const [incoming, outgoing] = random.pick(choices)
    return { kind: 'firewall', host, incoming, outgoing, ...(random.chance(0.25) && { peer }) }
  }
  const faults: Fault[] = [
    { kind: 'carrier', hosts: [host] },
    { kind: 'carrier', hosts: HOSTS },
    { kind: 'address-renewed', host },
    { kind: 'address-changed', host: random.pick(layout.roamingHosts) },
    { kind: 'interface-deleted', host },
    { kind: 'no-arp', host },
    ...FIREWALLS.map(firewall),
    { kind: 'kill', members: some(killsMax) },
    { kind: 'pause', members: some(names.length) },
    { kind: 'rolling-restart', members: names },
  ]
  if (membersOn(layout, [host]).length <= killsMax) faults.push({ kind: 'reboot', host })
  const server = names.find(name => serversOf(layout).includes(name))!
  if (layout.program !== 'lan')
    for (const damage of ['corrupted', random.pick(['deleted', 'emptied', 'truncated'] as const)] as const)
      faults.push({ kind: 'damage', members: [server], damage, share: random.fraction() })
  if (layout.program === 'served') {
    const members = names.filter(name => serversOf(layout).includes(name))
    faults.push({ kind: 'new-disks', members, consumer: names.find(name => !members.includes(name))! })
  }
  if (layout.isSnooping) for (const hosts of [[host], HOSTS]) faults.push({ kind: 'forgetful-switch', hosts })
  return random.pick(faults)
}

/** A process has one fault at a time. Without logs, two faults that kill might together kill a majority. */
function canOverlap(first: Fault, second: Fault, layout: Layout): boolean {
  // Until a log is whole again, the group needs both of the others.
  if (losesLog(first) || losesLog(second)) return false
  const kills = ({ kind }: Fault) => kind === 'kill' || kind === 'reboot'
  if (layout.program === 'lan' && kills(first) && kills(second)) return false
  return !victimsOf(first, layout).some(name => victimsOf(second, layout).includes(name))
}

/** With logs, the same process may be hit again, but a second log must not be damaged before the first has healed. */
const canFollow = (first: Fault, second: Fault, layout: Layout): boolean =>
  layout.program === 'lan' ? canOverlap(first, second, layout) : !losesLog(second)

const losesLog = ({ kind }: Fault): boolean => kind === 'damage' || kind === 'new-disks'

const oneOrAll = (random: SeededRandom): number[] => (random.chance(0.5) ? [random.pick(HOSTS)] : HOSTS)

/** Favours the short times, among which the timeouts lie. */
const drawMs = (random: SeededRandom, maxMs: number): number =>
  Math.round(FAULT_MS_MIN + (maxMs - FAULT_MS_MIN) * random.fraction() ** 2)
