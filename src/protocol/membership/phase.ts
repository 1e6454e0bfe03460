import { invariant } from '../../base/errors.js'
import type { Closing } from './agreement/closing.js'
import type { Discovery } from './discovery/discovery.js'
import type { LoneFounder } from './discovery/lone-founder.js'
import type { InstalledView } from './installed-view.js'

/** The state of one incarnation. docs/internals/membership.md has the diagram. */
export type Phase =
  /** Looks for a group. An invited joiner that wants to leave waits until `giveUpAtMs` to be admitted first. */
  | { readonly is: 'discovering'; readonly discovery: Discovery; giveUpAtMs: number }
  | { readonly is: 'in view'; readonly installed: InstalledView }
  /** Knows the decision about its view, and fetches the packets up to the cut. */
  | { readonly is: 'closing'; readonly installed: InstalledView; readonly closing: Closing }
  /** Has left its view, but stays until the others have learnt the decision. */
  | { readonly is: 'lingering' }
  /** Has ended a group in which it was always alone, but waits for a late answer from another group. */
  | { readonly is: 'listening'; readonly founder: LoneFounder }
  /** Has left, or was excluded. `installed` is the view that it had then. */
  | { readonly is: 'gone'; readonly installed: InstalledView | null }

const SUCCESSORS: Record<Phase['is'], readonly Phase['is'][]> = {
  discovering: ['in view', 'lingering', 'gone'],
  // The next view follows without a decision if the member re-forms the group.
  'in view': ['in view', 'closing', 'discovering', 'lingering', 'listening', 'gone'],
  // A proposer can learn the decision from another member first, and then from its own ballot.
  closing: ['closing', 'in view', 'discovering', 'lingering', 'gone'],
  lingering: ['in view', 'gone'],
  listening: ['gone'],
  gone: [],
}

export function checkTransition(from: Phase, to: Phase): void {
  invariant(SUCCESSORS[from.is].includes(to.is), `a member that is ${from.is} is never ${to.is} next`)
  if (to.is === 'closing')
    invariant('installed' in from && from.installed === to.installed, 'a member closes only its current view')
  if (to.is === 'in view' && from.is !== 'discovering') {
    const { view } = to.installed
    const isDecided = from.is === 'closing' && from.closing.decision.next === view
    invariant(isDecided || view.members.length === 1, 'a member that changes its view without a decision is alone')
  }
}
