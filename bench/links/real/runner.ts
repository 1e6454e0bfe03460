import { TuttiError } from 'tutti'
import { Lan } from '../../harness/namespaces/lan.js'
import { figuresOf, type LinkFigures } from '../figures.js'
import { checkScenario, isFeed, LATER_MS, type LinkScenario, PAUSE_INTERVAL_MS, policerBytesOf } from '../scenario.js'
import { asTcp, type Contender, competingFlow, rivalGroup, tcp, tutti } from './contenders.js'
import type { LinkPlayer, Stalls } from './player.js'
import { type LinkSchedule, machineClock, sleepUntil } from './schedule.js'

/** V8 optimizes the hottest code in this time. With six members on two cores, the rest takes about ten seconds. */
const WARM_UP_MS = 2_000
/** Lets the traffic of the joins die down. */
const SETTLE_MS = 500
/** A round trip between namespaces is shorter than this. */
const DELAY_MS_MIN = 1

const needsDelay = ({ jitterMs, dozeMs, farMs }: LinkScenario): boolean => Boolean(jitterMs || dozeMs || farMs)

/**
 * The scenarios that real processes can play, measured for `seconds`. Those about stalls and delay, which
 * includes jitter and dozing, are left out, because the harness adds neither. Wi-Fi and loss in bursts stay, without
 * their delay.
 */
export function realScenarios(scenarios: readonly LinkScenario[], seconds: number): LinkScenario[] {
  return scenarios
    .filter(
      ({ roundTripMs, multicastSlowdown, burstPackets }) =>
        roundTripMs < DELAY_MS_MIN || multicastSlowdown > 1 || burstPackets > 1,
    )
    .filter(scenario => scenario.stallMsMax === 0 && !scenario.processors && !needsDelay(scenario))
    .map(scenario => ({ ...scenario, roundTripMs: 0, warmUpMs: WARM_UP_MS, measureMs: 1_000 * seconds }))
}

/**
 * Runs one of `realScenarios` with processes in network namespaces, and then TCP on equal links, unless the scenario is
 * about what only a group has: a feed, a member that fails, or a rival. Needs root.
 */
export async function measureLinks(scenario: LinkScenario): Promise<LinkFigures> {
  checkScenario(scenario)
  if (needsDelay(scenario))
    throw new TuttiError('ERR_TUTTI_UNSUPPORTED', `only the simulator plays ${scenario.name}: real links add no delay`)
  const figures = await measureContender(scenario, tutti)
  if (isFeed(scenario) || scenario.pauseMs || scenario.hasDeath || scenario.hasRival) return figures
  return { ...figures, overTcp: await measureContender(asTcp(scenario), tcp) }
}

export async function measureContender(scenario: LinkScenario, contender: Contender): Promise<LinkFigures & Stalls> {
  const { hasTcp, hasRival, hasDeath, pauseMs, policerMbit, loss, burstPackets, multicastLoss } = scenario
  const lan = Lan.of(scenario.members + (hasTcp ? 1 : 0))
  try {
    shape(lan, scenario)
    const members = contender(scenario, lan)
    const competitors = hasTcp ? competingFlow(scenario, lan) : []
    const rivals = hasRival ? rivalGroup(scenario, lan) : []
    await Promise.all([...members, ...competitors, ...rivals].map(({ ready }) => ready))
    lan.lose({ share: loss, burstPackets, multicastShare: multicastLoss })
    if (policerMbit)
      lan.police(lan.hosts[members.length - 1], {
        bitsPerSecond: 1e6 * policerMbit,
        burstBytes: policerBytesOf(scenario),
      })

    const schedule = scheduleOf(scenario)
    const play = (players: readonly LinkPlayer[], startMs = schedule.startMs) =>
      Promise.all(players.map(player => player.play({ ...schedule, startMs })))
    const [readings, [flow], rivalReadings, wireBytes] = await Promise.all([
      play(hasDeath ? members.slice(0, -1) : members),
      play(competitors),
      hasRival ? play(rivals, schedule.startMs + LATER_MS) : undefined,
      wireBytesOf(lan, scenario, schedule),
      hasDeath ? playAndDie(members, lan, schedule) : pauseMs && pause(members.at(-1)!, pauseMs, schedule),
    ])
    const running = pauseMs ? readings.slice(0, members.length - 1) : readings
    const longest = (key: keyof Stalls): number => Math.max(...running.map(reading => reading[key]))
    const figures = figuresOf(scenario, { readings, rivalReadings, wireBytes, tcpBytes: flow?.bytes ?? 0 })
    return { ...figures, stallMs: longest('stallMs'), warmUpStallMs: longest('warmUpStallMs') }
  } finally {
    lan.remove()
  }
}

async function pause(player: LinkPlayer, pauseMs: number, { fromMs, untilMs }: LinkSchedule): Promise<void> {
  for (let atMs = fromMs; atMs < untilMs; atMs += PAUSE_INTERVAL_MS) {
    await sleepUntil(atMs)
    player.signal('SIGSTOP')
    await sleepUntil(atMs + pauseMs)
    player.signal('SIGCONT')
  }
}

/** The last member plays until the measurement begins. Its host is cut off first, so that it refuses no datagram. */
async function playAndDie(members: readonly LinkPlayer[], lan: Lan, schedule: LinkSchedule): Promise<void> {
  const last = members.length - 1
  members[last].start(schedule)
  await sleepUntil(schedule.fromMs)
  lan.cut(lan.hosts[last])
  members[last].signal('SIGKILL')
}

function shape(lan: Lan, { members, mbit, slowdown, multicastSlowdown, queueKiB, sendQueueKiB }: LinkScenario): void {
  for (const [rank, host] of lan.hosts.entries()) {
    const bitsPerSecond = (1e6 * mbit) / (rank === members - 1 ? slowdown : 1)
    lan.shape(host, {
      bitsPerSecond,
      multicastBitsPerSecond: multicastSlowdown > 1 ? bitsPerSecond / multicastSlowdown : undefined,
      queueBytes: 1_024 * queueKiB,
      sendQueueBytes: 1_024 * sendQueueKiB,
    })
  }
}

function scheduleOf({ warmUpMs, measureMs }: LinkScenario): LinkSchedule {
  const startMs = machineClock.now() + SETTLE_MS
  return { startMs, fromMs: startMs + warmUpMs, untilMs: startMs + warmUpMs + measureMs }
}

/** What the members' hosts transmit during the measurement. */
async function wireBytesOf(lan: Lan, { members }: LinkScenario, { fromMs, untilMs }: LinkSchedule): Promise<number> {
  const sampleAt = async (atMs: number): Promise<{ bytes: number; atMs: number }> => {
    await sleepUntil(atMs)
    return { bytes: lan.transmittedBytes(lan.hosts.slice(0, members)), atMs: machineClock.now() }
  }
  const before = await sampleAt(fromMs)
  const after = await sampleAt(untilMs)
  // The samples are late on a busy machine.
  return ((after.bytes - before.bytes) * (untilMs - fromMs)) / (after.atMs - before.atMs)
}
