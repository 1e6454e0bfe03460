import type { SeededRandom } from '../../../src/sim/random.js'

export const PROGRAMS = ['production', 'lan', 'served', 'ledger', 'transfers'] as const
export type Program = (typeof PROGRAMS)[number]

export const HOSTS = [0, 1, 2]

const SECOND_MEMBERS = { production: [0, 0, 1], lan: [0, 1, 2, 3], served: [2, 3], ledger: [1], transfers: [0, 0, 1] }

/** Whether the program has no `peers`. */
export const usesMulticast = (program: Program): boolean => program === 'lan' || program === 'ledger'

export interface Placement {
  readonly name: string
  readonly host: number
  readonly hasKoffi: boolean
  /** Whether it runs in a container that its host masquerades. Only members of that host can begin to talk to it. */
  readonly isMasqueraded?: boolean
}

/** What runs where. */
export interface Layout {
  readonly program: Program
  /** One for each host, and then the second members of some hosts. */
  readonly members: readonly Placement[]
  /** How many hosts in `peers` are always off. */
  readonly absentHosts: number
  /** The hosts whose address may change. Nobody updates `peers`, so it must go on naming the other servers. */
  readonly roamingHosts: readonly number[]
  /** Whether the switch forwards multicast only to subscribers. It never asks who they are. */
  readonly isSnooping: boolean
  /** Whether docker0 has a carrier, as it does beside a running container. */
  readonly hasContainers: boolean
  /** Whether a host sends another only one ICMP error a second, as Linux does by default. That hides most refusals. */
  readonly limitsIcmp: boolean
}

export function drawLayout(random: SeededRandom, program: Program): Layout {
  const isLan = usesMulticast(program)
  const hosts = [...HOSTS, ...HOSTS.slice(0, random.pick(SECOND_MEMBERS[program]))]
  const masquerades = (i: number) =>
    program === 'served' && i >= HOSTS.length && (i === HOSTS.length || random.chance(0.3))
  return {
    program,
    members: hosts.map((host, i) => ({
      name: 'abcdef'[i],
      host,
      hasKoffi: random.chance(0.7),
      isMasqueraded: masquerades(i),
    })),
    absentHosts: isLan ? 0 : random.pick([0, 0, 1, 3]),
    roamingHosts: isLan ? HOSTS : [random.pick(HOSTS)],
    isSnooping: isLan && random.chance(0.5),
    hasContainers: random.chance(0.5),
    limitsIcmp: random.chance(0.5),
  }
}

/** The names of the members that can vote. In the program `served`, the second member of a host is a client. */
export const serversOf = (layout: Layout): string[] =>
  membersOn(layout).slice(0, layout.program === 'served' ? HOSTS.length : undefined)

/** Whether the member runs `tutti serve`. */
export const isDedicated = (layout: Layout, name: string): boolean =>
  layout.program === 'served' && serversOf(layout).includes(name)

/** The names of the members on these hosts. */
export const membersOn = ({ members }: Layout, hosts: readonly number[] = HOSTS): string[] =>
  members.filter(({ host }) => hosts.includes(host)).map(({ name }) => name)
