import type { Damage } from '../../../campaigns/damage.js'
import { type Layout, membersOn } from './layout.js'

export type Verdict = 'accept' | 'drop' | 'reject'

export interface Firewall {
  readonly kind: 'firewall'
  readonly host: number
  /** The only host that the rules apply to. Default: all others. */
  readonly peer?: number
  readonly incoming: Verdict
  readonly outgoing: Verdict
}

/** Each of the servers gets an empty disk in turn, while the member of a consumer is down. */
export interface NewDisks {
  readonly kind: 'new-disks'
  readonly members: readonly string[]
  readonly consumer: string
}

export type Fault =
  | Firewall
  | NewDisks
  | { readonly kind: 'carrier' | 'forgetful-switch'; readonly hosts: readonly number[] }
  | { readonly kind: 'address-renewed' | 'address-changed' | 'interface-deleted' | 'no-arp'; readonly host: number }
  /** The host is off for the first half of the time. Then its members start before its link is up. */
  | { readonly kind: 'reboot'; readonly host: number }
  /** The member is killed, and a file of its log is damaged. `share` picks the file, and the place in it. */
  | { readonly kind: 'damage'; readonly members: readonly [string]; readonly damage: Damage; readonly share: number }
  | { readonly kind: 'kill' | 'pause' | 'rolling-restart'; readonly members: readonly string[] }

export const rejects = (fault: Fault): boolean =>
  fault.kind === 'firewall' && [fault.incoming, fault.outgoing].includes('reject')

/** The members whose processes a fault ends or pauses. */
export function victimsOf(fault: Fault, layout: Layout): readonly string[] {
  if (fault.kind === 'reboot') return membersOn(layout, [fault.host])
  return 'members' in fault ? fault.members : []
}

/**
 * The members without which all others are healthy and connected. A firewall between two hosts has two such sets, and
 * the group may go on without either.
 */
export function troubledBy(fault: Fault, layout: Layout): (readonly string[])[] {
  if ('members' in fault) return [fault.members]
  if ('hosts' in fault) return [membersOn(layout, fault.hosts)]
  const ends = fault.kind === 'firewall' && fault.peer !== undefined ? [fault.host, fault.peer] : [fault.host]
  return ends.map(host => membersOn(layout, [host]))
}
