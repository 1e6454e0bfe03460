import { EVERY_CASE, FULL } from '../../tier.js'
import type { Member, Packet } from '../engine/harness.js'
import { Story } from '../scenarios/story.js'

export interface Scenario {
  /** Names of the members of the settled group that the scenario begins with. */
  readonly group: readonly string[]
  /** What happens then. */
  readonly begin: (story: Story, ...group: Member[]) => void
  /** Names of the members in the group at the end, except for those that crash; all others have left. */
  readonly stay: readonly string[]
  /** How long one harm may delay the end; default: RETRIES_MS. */
  readonly retriesMs?: number
}

/** A harm costs no more than a retry. */
export const RETRIES_MS = 100

export interface Outcome {
  /** How long the scenario took, in simulated milliseconds. */
  readonly ms: number
  readonly faults: readonly string[]
  /** Descriptions of the packets that were sent until then, by index. */
  readonly packets: readonly string[]
}

/** When copies of a packet arrive, as in `Harness.copies`; may also do something to the story. */
export type Adversary = (index: number, packet: Packet, story: Story) => readonly number[]

const LIMIT_MS = 30_000
/** How long the story goes on after its end, and after the last delayed packet. */
const REST_MS = 500
const ARRIVES: readonly number[] = [0]

/** Plays a scenario to its end, and on for a while, with the fate that the adversary decides for each packet. */
export function play({ group, begin, stay }: Scenario, adversary: Adversary = () => ARRIVES): Outcome {
  const story = new Story()
  const members = story.group(...group)
  const packets: string[] = []
  let lateMs = 0
  story.copies = packet => {
    const index = packets.length
    packets.push(`${index}: ${packet.is} from ${packet.from} to ${packet.to}`)
    const copies = adversary(index, packet, story)
    lateMs = Math.max(lateMs, ...copies)
    return copies
  }
  begin(story, ...members)
  const startMs = story.nowMs
  const isAtEnd = () => {
    const staying = stay.filter(name => !isCrashed(story.member(name)))
    const others = [...story.members].filter(([name]) => !staying.includes(name))
    return story.isOne(...staying) && others.every(([, { isClosed, error }]) => isClosed && error === undefined)
  }
  const isInTime = story.comesTrue(isAtEnd, LIMIT_MS)
  const ms = story.nowMs - startMs
  const sent = packets.slice()
  story.run(REST_MS + lateMs)
  const faults = story.check(true)
  if (!isInTime || !isAtEnd()) faults.push(`${isInTime ? 'did not stay settled' : 'did not end'}: ${story.summary}`)
  for (const [name, { log }] of story.members) {
    if (log.includes('excluded')) faults.push(`${name} was excluded, though it was well`)
  }
  return { ms, faults, packets: sent }
}

const isCrashed = ({ isClosed, log }: Member): boolean => isClosed && !log.some(line => line.startsWith('closed'))

/** The harms that can be done to one packet. */
export const harms: Readonly<Record<string, readonly number[]>> = {
  lost: [],
  'a second late': [1_000],
  doubled: [0, 1],
  'doubled, the second time after later views': [0, 400],
}

/** Harms these packets and no others. */
export function harming(indices: readonly number[], copies: readonly number[]): Adversary {
  return index => (indices.includes(index) ? copies : ARRIVES)
}

/**
 * The process dies as packet `at` is sent; that packet arrives as `copies` says. If the process was sending it, the
 * receivers before this one get it and the others do not.
 */
export function killing(name: string, at: number, copies: readonly number[]): Adversary {
  return (index, { from }, story) => {
    if (index === at) story.crash(name)
    return index === at ? copies : index > at && from === name ? [] : ARRIVES
  }
}

/** A sample of the packets to harm, from the first to the last; three times as many in CI, and all in the soak. */
export function sample(packets: readonly string[], quickMax: number): readonly number[] {
  const max = FULL ? 3 * quickMax : quickMax
  if (EVERY_CASE || packets.length <= max) return [...packets.keys()]
  return Array.from({ length: max }, (_, i) => Math.floor((i * packets.length) / max))
}

/** The faults of a harmed scenario, and whether it took longer than `limitMs`. */
export function faultsOf(harm: string, { ms, faults }: Outcome, limitMs: number): string[] {
  const slow = ms > limitMs ? [`took ${ms} ms, more than ${limitMs}`] : []
  return [...faults, ...slow].map(fault => `${harm}: ${fault}`)
}
