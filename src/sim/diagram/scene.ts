import type { Ports } from '../../base/ports.js'
import type { DepartureReason, Member, ViewChange } from '../../base/types.js'
import type { Group } from '../../group/group.js'
import { openChecked } from '../../group/open-group.js'
import type { JoinOptions } from '../../runtime/join-options.js'
import { checkOptions } from '../../runtime/options.js'
import { Simulation } from '../simulation.js'
import { type Dissected, type Dissector, GroupDissector } from './dissector.js'
import { MemberKnowledge } from './knowledge.js'
import type { Counter, KnowledgeMark, LaneState, Mark, NoteMark, PacketMark } from './marks.js'
import { PacketTap } from './packet-tap.js'

/**
 * Slow enough for an arrow to have a slope, and fast enough that no member resends a packet that is still on its way.
 */
const LATENCY_MS = [4, 6] as const
/** How long after its arrival a member has read a packet. */
const READ_MS = 0.4
/** How long the group runs before the scene begins, so that the members can measure their round trips. */
const WARM_UP_MS = 1_500
const GROUP = 'orchestra'

export interface SceneOptions {
  readonly seed: number
  /** Called with each mark in turn. Returns the counters after it. */
  readonly score: (mark: Mark) => readonly Counter[]
  /** The options of the member on a host. */
  readonly join?: (lane: string) => JoinOptions
  /** The application, called when a member has joined. */
  readonly onJoined?: (group: Group, lane: string) => void
  /** Lets a script tamper with a member's ports. */
  readonly ports?: (ports: Ports, lane: string) => Ports
  readonly dissector?: Dissector
}

type Unstamped<T> = T extends unknown ? Omit<T, 'atMs'> : never

/**
 * A simulated group, and the marks of what it does. A script starts and kills members, sends messages and loses
 * packets. The marks come from the packets on the network, and from the members' events and counters.
 */
export class Scene {
  readonly sim: Simulation
  /** The members that run and have joined, by lane. */
  readonly groups = new Map<string, Group>()
  /** The state of each lane, in the order in which the members first started. */
  readonly lanes = new Map<string, LaneState>()
  /** The simulator's time when the scene began. */
  beginMs = Infinity
  /** A scripted fault: whether a receiver misses a packet. */
  loses: (packet: PacketMark, to: string) => boolean = () => false
  readonly #options: SceneOptions
  /** For each lane, the member that is running or joining, and its count of suppressed NACKs at the last reading. */
  readonly #processes = new Map<string, { readonly group: Group; suppressed: number }>()
  /** For each lane, what its process knows, and the values in its last mark. */
  readonly #knowledge = new Map<string, MemberKnowledge>()
  readonly #marked = new Map<string, string>()
  #endSplit = (): void => {}
  #marks: Mark[] = []
  #score = ''

  constructor(options: SceneOptions) {
    this.#options = options
    this.sim = new Simulation({ seed: options.seed, latencyMs: LATENCY_MS })
    const tap = new PacketTap(options.dissector ?? new GroupDissector(), (LATENCY_MS[0] + LATENCY_MS[1]) / 2, {
      timeOf: (simMs = this.sim.nowMs) => this.#timeOf(simMs),
      onSent: (mark, packet) => {
        this.#keep(mark)
        if (isInformative(packet)) this.learn(mark.lane, known => known.read(packet, mark.lane, mark.atMs))
      },
      loses: (mark, to) => this.loses(mark, to),
      onArrival: (mark, packet, to, simMs) => this.#expect(mark, packet, to, simMs),
      viewOf: lane => this.#knowledge.get(lane)?.viewKey,
    })
    this.sim.tap(tap)
  }

  get nowMs(): number {
    return this.#timeOf(this.sim.nowMs)
  }

  /**
   * Forms a group without leaving marks.
   * @param founder  the coordinator and sequencer, or null if no member can found the group alone
   */
  async form(lanes: readonly string[], founder: string | null = lanes[0]): Promise<void> {
    for (const lane of lanes) this.lanes.set(lane, 'joining')
    if (founder !== null) await this.sim.until(this.start(founder))
    await this.sim.until(Promise.all(lanes.filter(lane => lane !== founder).map(lane => this.start(lane))))
  }

  /** Lets the group come to rest. The marks begin after that. */
  async begin(): Promise<void> {
    await this.sim.run(WARM_UP_MS)
    this.beginMs = this.sim.nowMs
    for (const [lane, state] of this.lanes) this.mark({ kind: 'state', lane, state })
    for (const lane of this.lanes.keys()) this.#markKnowledge(lane)
  }

  /** Starts a member, and resolves when it has joined. It does not advance simulated time. */
  async start(lane: string): Promise<Group> {
    const { join, onJoined, ports: tamper } = this.#options
    this.enter(lane, 'joining')
    // The lane shows that a member waits, so it need not warn.
    const own: JoinOptions = { name: lane, waiting: () => {}, ...join?.(lane) }
    // The diagrams show the textbook's groups, which have no fixed size.
    const options = { ...(own.byzantine === undefined && { quorumMin: 1 }), ...own, name: own.name ?? lane }
    this.#knowledge.set(lane, new MemberKnowledge(options.name, options.order === 'causal'))
    this.#markKnowledge(lane)
    const created = (group: Group): void => void this.#processes.set(lane, { group, suppressed: 0 })
    const group = await this.sim.launch(lane, GROUP, options, (name, _, ports) =>
      openChecked(checkOptions(name, options), tamper?.(ports, lane) ?? ports, created),
    )
    this.groups.set(lane, group)
    this.enter(lane, 'running')
    this.#listen(group, lane)
    onJoined?.(group, lane)
    return group
  }

  crash(lane: string): void {
    this.#readSuppressed(lane)
    this.sim.crash(lane)
    this.groups.delete(lane)
    this.#processes.delete(lane)
    this.#knowledge.delete(lane)
    this.enter(lane, 'down')
    this.#markKnowledge(lane)
  }

  /** Splits the network above a lane, or heals it. Members that are added later are on the lower side. */
  split(above: string | null): void {
    const lanes = [...this.lanes.keys()]
    this.#endSplit()
    if (above !== null) this.#endSplit = this.sim.partition(lanes.slice(0, lanes.indexOf(above)))
    this.mark({ kind: 'split', above })
  }

  /** Changes what a member knows. */
  learn(lane: string, change: (known: MemberKnowledge) => unknown, cause?: KnowledgeMark['cause']): void {
    const known = this.#knowledge.get(lane)
    if (known !== undefined) change(known)
    this.#markKnowledge(lane, cause)
  }

  /** Returns false if the member has no room for the message. */
  send(lane: string, text: string): boolean {
    return this.groups.get(lane)!.offer(text)
  }

  enter(lane: string, state: LaneState): void {
    if (this.lanes.get(lane) !== state) this.mark({ kind: 'state', lane, state })
    this.lanes.set(lane, state)
  }

  note(lane: string, label: string, tone: NoteMark['tone'] = 'plain'): void {
    this.mark({ kind: 'note', lane, label, tone })
  }

  mark(mark: Unstamped<Mark>): void {
    this.#keep({ ...mark, atMs: this.nowMs })
  }

  /** Returns the marks since the last call, with the counters between them. */
  take(): Mark[] {
    const marks: Mark[] = []
    for (const mark of this.#marks) {
      marks.push(mark)
      const counters = this.#options.score(mark)
      const score = counters.map(({ value }) => value).join()
      if (score !== this.#score) marks.push({ kind: 'score', atMs: mark.atMs, counters })
      this.#score = score
    }
    this.#marks = []
    return marks
  }

  #keep(mark: Mark): void {
    if (this.sim.nowMs >= this.beginMs) this.#marks.push(mark)
  }

  #expect({ lane, type, label }: PacketMark, packet: Dissected, to: string, simMs: number): void {
    // A member suppresses its NACK when it reads that of another one.
    if (type === 'nack') this.sim.at(simMs + READ_MS, () => this.#readSuppressed(to))
    if (type !== 'hint' && !isInformative(packet)) return
    // The lane may have another process by then.
    const known = this.#knowledge.get(to)
    this.sim.at(simMs, () => this.learn(to, () => known?.read(packet, lane, this.nowMs), { lane, type, label }))
  }

  #markKnowledge(lane: string, cause?: KnowledgeMark['cause']): void {
    if (this.nowMs < 0) return
    const facts = this.#knowledge.get(lane)?.facts([...this.lanes.keys()]) ?? []
    const values = facts.map(({ label, value }) => label + value).join()
    if (values !== this.#marked.get(lane)) this.mark({ kind: 'knowledge', lane, facts, cause })
    this.#marked.set(lane, values)
  }

  #listen(group: Group, lane: string): void {
    const known = this.#knowledge.get(lane)!
    let hasView = false
    group.on('message', message => {
      const label = message.text()
      // A member reads its log before its first view, also the messages that it has only just fetched.
      const isReplay = !hasView
      const sinceMs = known.deliver(label, message.from.name) ?? this.nowMs
      this.mark({ kind: 'delivery', lane, label, arrivedMs: isReplay ? this.nowMs : sinceMs, isReplay })
      this.#markKnowledge(lane)
    })
    group.on('view', (view, change) => {
      hasView = true
      const { lineage, id, members } = view
      const names = members.map(({ name }) => name)
      this.mark({ kind: 'view', lane, lineage, id, members: names, cause: causeOf(change, lane) })
      this.learn(lane, () => known.install(view))
      if (this.lanes.get(lane) === 'joining') this.enter(lane, 'running')
    })
    group.on('quorum', hasQuorum => {
      if (this.lanes.get(lane) === (hasQuorum ? 'blocked' : 'running'))
        this.enter(lane, hasQuorum ? 'running' : 'blocked')
    })
    group.on('rejoining', () => {
      this.note(lane, 'excluded', 'bad')
      this.learn(lane, () => known.install(undefined))
      this.enter(lane, 'joining')
    })
    group.on('error', ({ code }) => this.note(lane, code, 'bad'))
  }

  #readSuppressed(lane: string): void {
    const process = this.#processes.get(lane)
    if (process === undefined) return
    const { nacksSuppressed } = process.group.stats()
    for (; process.suppressed < nacksSuppressed; process.suppressed++) this.mark({ kind: 'suppression', lane })
  }

  #timeOf(simMs: number): number {
    return Math.round((simMs - this.beginMs) * 100) / 100
  }
}

const isInformative = ({ position, messages, step }: Dissected): boolean => (position ?? messages ?? step) !== undefined

/**
 * Says in a few words why a view follows the previous one.
 * @param self  the member that installs it
 */
function causeOf({ joined, departures, stayed, promoted }: ViewChange, self: string): string {
  if (stayed.length === 0) return `${self} joins`
  const left = (why: DepartureReason): Member[] =>
    departures.filter(({ reason }) => reason === why).map(({ member }) => member)
  return [
    ...clause(left('excluded'), 'is excluded', 'are excluded'),
    ...clause(left('graceful'), 'leaves', 'leave'),
    ...clause(left('unknown'), 'is gone', 'are gone'),
    ...clause(joined, 'joins', 'join'),
    ...clause(promoted, 'has caught up', 'have caught up'),
  ].join(', ')
}

function clause(members: readonly Member[], singular: string, plural: string): string[] {
  if (members.length === 0) return []
  const subject = members.length > 2 ? `${members.length} members` : members.map(({ name }) => name).join(' and ')
  return [`${subject} ${members.length === 1 ? singular : plural}`]
}
