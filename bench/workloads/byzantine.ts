import { setTimeout as delay } from 'node:timers/promises'
import { rejectUnknownOptions } from '../../src/base/unknown-options.js'
import type { ByzantineMemberSettings, ByzantineSample } from '../harness/byzantine-member.js'
import { median } from '../harness/figures.js'
import { Forked } from '../harness/forked.js'
import { keysOf } from '../harness/keys.js'
import { freeGroup } from '../harness/ports.js'

export const BYZANTINE_CASES = ['total order', 'Byzantine', 'one faulty member', 'primary killed'] as const
export type ByzantineCase = (typeof BYZANTINE_CASES)[number]

export interface W8Options {
  /** The size of the group: 4, 7, 10 and so on. */
  readonly members: number
  readonly seconds: number
  readonly warmUpSeconds: number
  readonly repetitions: number
  readonly onRun?: (result: ByzantineResult) => void
}

/** Figures of the honest members. */
export interface ByzantineResult {
  readonly name: ByzantineCase
  /** The rate at which the slowest one delivers the messages of honest senders. */
  readonly messagesPerSecond: number
  readonly cpuMicrosPerMessage: number
  /** The longest time without a delivery. */
  readonly gapMs: number
  /** Peak resident memory in the first and in the second half of the run. */
  readonly earlyMegabytes: number
  readonly lateMegabytes: number
}

const BYTES = 1000
/** How long to watch the group after its primary is killed. A failover takes less. */
const FAILOVER_SECONDS = 1.5

/** The Byzantine mode with and without faults, interleaved with crash-tolerant total order. Returns medians. */
export async function runW8(options: W8Options): Promise<ByzantineResult[]> {
  rejectUnknownOptions('runW8', options, new Set(['members', 'seconds', 'warmUpSeconds', 'repetitions', 'onRun']))
  const runs: ByzantineResult[] = []
  for (let i = 0; i < options.repetitions; i++) {
    for (const name of BYZANTINE_CASES) {
      runs.push(await runByzantineCase(name, options))
      options.onRun?.(runs.at(-1)!)
    }
  }
  return BYZANTINE_CASES.map(name => {
    const of = (figure: Exclude<keyof ByzantineResult, 'name'>): number =>
      median(runs.filter(run => run.name === name).map(run => run[figure]))
    return {
      name,
      messagesPerSecond: of('messagesPerSecond'),
      cpuMicrosPerMessage: of('cpuMicrosPerMessage'),
      gapMs: of('gapMs'),
      earlyMegabytes: of('earlyMegabytes'),
      lateMegabytes: of('lateMegabytes'),
    }
  })
}

export async function runByzantineCase(name: ByzantineCase, options: W8Options): Promise<ByzantineResult> {
  const settings = settingsOf(name, options.members)
  const isFailover = name === 'primary killed'
  const members = settings.map(each => new Forked<ByzantineSample>('byzantine-member.js', each))
  const honest = members.filter((_, rank) => settings[rank].options.name !== settings[rank].faulty)
  const sampleAfter = async (seconds: number): Promise<ByzantineSample[]> => {
    await delay(1000 * seconds)
    return Promise.all(honest.map(member => member.ask('sample')))
  }
  try {
    await Promise.all(members.map(member => member.next()))
    if (name === 'one faulty member') {
      members.push(new Forked('byzantine-member.js', twinOf(settings[0])))
      await members.at(-1)!.next()
    }
    for (const member of members) member.tell(isFailover ? 'trickle' : 'flood')
    // The role of the primary moves on after 1,024 batches, so the first one is killed early.
    const first = await sampleAfter(isFailover ? 0.2 : options.warmUpSeconds)
    if (isFailover) await members[0].stop()
    const middle = await sampleAfter(isFailover ? FAILOVER_SECONDS : options.seconds / 2)
    const last = isFailover ? middle : await sampleAfter(options.seconds / 2)
    const grown = (field: keyof ByzantineSample, i: number): number => last[i][field] - first[i][field]
    const megabytes = (samples: ByzantineSample[]): number => Math.max(...samples.map(each => each.rssBytes)) / 1e6
    return {
      name,
      messagesPerSecond: Math.min(...honest.map((_, i) => (1000 * grown('messages', i)) / grown('atMs', i))),
      cpuMicrosPerMessage: median(honest.map((_, i) => grown('cpuMicros', i) / grown('messages', i))),
      gapMs: Math.max(...[...middle, ...last].map(({ gapMs }) => gapMs)),
      earlyMegabytes: megabytes(middle),
      lateMegabytes: megabytes(last),
    }
  } finally {
    await Promise.all(members.map(member => member.stop()))
  }
}

/** A second process with the same key. Without `twin`, it would wait for the first one to end, and then give up. */
function twinOf({ options, ...settings }: ByzantineMemberSettings): ByzantineMemberSettings {
  return { ...settings, options: { ...options, byzantine: { ...options.byzantine!, twin: true } } }
}

function settingsOf(kind: ByzantineCase, size: number): ByzantineMemberSettings[] {
  const { group, port } = freeGroup()
  const names = Array.from({ length: size }, (_, rank) => `member-${rank}`)
  const keys = keysOf(names)
  const faulty = kind === 'total order' || kind === 'Byzantine' ? undefined : names[0]
  return names.map((name, rank) => {
    const byzantine = kind === 'total order' ? undefined : keys[rank]
    return {
      group,
      bytes: BYTES,
      faulty,
      options: { name, port, interface: '127.0.0.1', expect: size, order: 'total', byzantine },
    }
  })
}
