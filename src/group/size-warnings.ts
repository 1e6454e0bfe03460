import type { MemberContext } from '../runtime/context.js'
import { builtInMachine } from '../services/replica/built-in.js'
import type { AgreedView } from '../wire/view-codec.js'

/** How long the extra member of a rolling deployment may run before an old one leaves. */
const SURGE_MS = 60_000

const NO_SIZE =
  'this group uses locks or maps on several hosts, but does not know how many servers it has. ' +
  'Servers that restart behind a partition can then grant the same lock twice, and commit writes that are later ' +
  'discarded. Pass `servers` (--servers) at every server, or quorumMin: 1 to accept this risk'

/**
 * Warns if the group's stated size does not protect its locks and writes, because none is stated or the group has
 * outgrown it. Each warning is given once.
 */
export class SizeWarnings {
  readonly #context: MemberContext
  readonly #warned = new Set<string>()
  #view: AgreedView | undefined
  #usesLocksOrMaps = false
  /** Identifies the current period in which the group has had too many voters, and none of them has left. */
  #excess: object | undefined

  constructor(context: MemberContext) {
    this.#context = context
  }

  /** The application opens a replicated state. */
  onStateOpened(name: string): void {
    this.#usesLocksOrMaps ||= typeof name === 'string' && builtInMachine(name) !== undefined
    this.#checkStated()
  }

  onView(view: AgreedView): void {
    const staying = new Set(view.members.map(({ incarnation }) => incarnation))
    const hasVoterLeft = this.#view?.members.some(({ voter, incarnation }) => voter && !staying.has(incarnation))
    this.#view = view
    this.#checkStated()
    const isOutgrown = outgrown(view) !== undefined
    if (hasVoterLeft || !isOutgrown) this.#excess = undefined
    if (!isOutgrown || this.#excess !== undefined) return
    const excess = {}
    this.#excess = excess
    this.#context.driver.after(SURGE_MS, () => {
      if (this.#excess === excess) this.#warn('TUTTI_OUTGROWN', outgrown(this.#view!)!)
    })
  }

  #checkStated(): void {
    const view = this.#view
    const { quorumMin, expect, voter } = this.#context.options
    if (view === undefined || !this.#usesLocksOrMaps || !voter) return
    // A group that continues on both sides of a partition has made its choice.
    if (quorumMin !== undefined || expect > 1 || view.quorumMin > 1 || view.servers !== undefined || view.continues)
      return
    const hosts = view.members.filter(({ role }) => role !== 'non-voter').map(({ endpoint }) => endpoint.address)
    if (new Set(hosts).size > 1) this.#warn('TUTTI_NO_SIZE', NO_SIZE)
  }

  #warn(code: string, text: string): void {
    if (this.#warned.has(code)) return
    this.#warned.add(code)
    this.#context.reporter.warn(code, text)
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
