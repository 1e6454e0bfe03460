import { keysOf } from '../../harness/keys.js'
import type { Lan } from '../../harness/namespaces/lan.js'
import { asRival, memberName, ranksBelow, rivalHostOf, sourceOf } from '../application.js'
import { SOURCES } from '../meter.js'
import { type LinkScenario, startersOf } from '../scenario.js'
import { forkPlayer, type LinkPlayer, playerAfter } from './player.js'
import type { TcpSettings } from './tcp-process.js'
import type { TuttiSettings } from './tutti-process.js'

/** A program that is measured. It starts a player for each member of the scenario, on the host of that rank. */
export type Contender = (scenario: LinkScenario, lan: Lan) => LinkPlayer[]

const TCP_PORT = 5_001
const COMPETITOR_PORT = 5_003

export const tutti: Contender = (scenario, lan) => groupOf('links', scenario, lan, rank => rank)

/** The second group of `hasRival`. */
export const rivalGroup = (scenario: LinkScenario, lan: Lan): LinkPlayer[] =>
  groupOf('rival', asRival(scenario), lan, rank => rivalHostOf(scenario, rank))

function groupOf(group: string, scenario: LinkScenario, lan: Lan, hostOf: (rank: number) => number): LinkPlayer[] {
  const ranks = ranksBelow(scenario.members)
  const peers = scenario.hasPeers ? ranks.map(rank => lan.address(rank)) : undefined
  const keys = scenario.mode === 'byzantine' ? keysOf(ranks.map(memberName)) : undefined
  const fork = (rank: number): LinkPlayer => {
    const options = { interface: lan.interface, peers, byzantine: keys?.[rank] }
    return forkPlayer(
      'tutti-process.js',
      { scenario, group, rank, options } satisfies TuttiSettings,
      lan.launcher(hostOf(rank)),
    )
  }
  const starters = ranksBelow(startersOf(scenario)).map(fork)
  return [...starters, ...ranks.slice(starters.length).map(rank => playerAfter(starters, () => fork(rank)))]
}

/** The best case for TCP: each sender serves only the last member. Measure it in the scenario `asTcp`. */
export const tcp: Contender = (scenario, lan) => {
  const last = scenario.members - 1
  const expects = SOURCES.filter(source => source !== sourceOf(scenario, last))
  return ranksBelow(scenario.members).map(rank => {
    if (rank === last) return forkTcp(lan, rank, { role: 'receiver', port: TCP_PORT, expects })
    const sends = { sendsBulk: rank < scenario.senders, source: sourceOf(scenario, rank) }
    return forkTcp(lan, rank, { role: 'sender', port: TCP_PORT, to: lan.address(last), ...sends })
  })
}

/** The same links, with the figures of unicast to the last member. */
export function asTcp(scenario: LinkScenario): LinkScenario {
  return { ...scenario, mode: 'direct', hasPeers: false, multicastSlowdown: 1 }
}

/** A flow to the last member from the host after it. Returns the receiver and the sender. */
export function competingFlow({ members }: LinkScenario, lan: Lan): LinkPlayer[] {
  const port = COMPETITOR_PORT
  return [
    forkTcp(lan, members - 1, { role: 'receiver', port, expects: [] }),
    forkTcp(lan, members, { role: 'sender', port, to: lan.address(members - 1), sendsBulk: true, source: undefined }),
  ]
}

function forkTcp(lan: Lan, host: number, settings: TcpSettings): LinkPlayer {
  // The default differs between systems.
  if (settings.role === 'sender') lan.hosts[host].sh(`ip route add ${settings.to} dev ${lan.interface} congctl cubic`)
  return forkPlayer('tcp-process.js', settings, lan.launcher(host))
}
