import type { ViewEvent } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { MemberPart } from '../../runtime/member-parts.js'
import type { AgreedView } from '../../wire/view-codec.js'

/** How long the extra member of a rolling deployment may run before an old one leaves. */
const SURGE_MS = 60_000

/** Warns once if the group has outgrown its stated size, which then no longer protects its locks and writes. */
export class SizeWarnings implements MemberPart {
  readonly #context: MemberContext
  #hasWarned = false
  #view: AgreedView | undefined
  /** Identifies the current period in which the group has had too many voters, and none of them has left. */
  #excess: object | undefined

  constructor(context: MemberContext) {
    this.#context = context
  }

  onView({ agreed: view }: ViewEvent): void {
    const staying = new Set(view.members.map(({ incarnation }) => incarnation))
    const hasVoterLeft = this.#view?.members.some(({ voter, incarnation }) => voter && !staying.has(incarnation))
    this.#view = view
    const isOutgrown = outgrown(view) !== undefined
    if (hasVoterLeft || !isOutgrown) this.#excess = undefined
    if (!isOutgrown || this.#excess !== undefined) return
    const excess = {}
    this.#excess = excess
    this.#context.driver.after(SURGE_MS, () => {
      if (this.#excess !== excess || this.#hasWarned) return
      this.#hasWarned = true
      this.#context.reporter.warn('TUTTI_OUTGROWN', outgrown(this.#view!)!)
    })
  }
}

/**
 * Says why the view has too many voters for its stated majority. With logs and `servers`, further members hold no seat.
 */
function outgrown({ members, servers, quorumMin, logged }: AgreedView): string | undefined {
  if (servers === undefined ? quorumMin === 1 : logged) return undefined
  const voters = members.filter(({ voter }) => voter).length
  if (voters <= (servers ?? 2 * quorumMin - 1)) return undefined
  const stated = servers === undefined ? `quorumMin: ${quorumMin}` : `servers: ${servers}`
  const remedy = `Pass servers: ${voters}, or pass voter: false at the members that should be clients`
  return (
    `the group has ${voters} voters, more than ${stated} allows for. ` +
    `In a partition, both sides could grant locks and commit writes. ${remedy}`
  )
}
