// @module-tag slow

// A model of the change of epochs. It takes one height of consensus as given (exploration.test.ts): a quorum that attends
// a height decides one batch, unless more than k of its keys are twins. A twin signs anything, or nothing. The key of a
// removed member becomes a twin once no honest member is left in an epoch that lists it.
import { SeededRandom } from 'tutti/sim'
import { expect, test } from 'vitest'
import { SOAK } from '../../tier.js'

const SCHEDULES = SOAK ? 50_000 : 2_000

const RULES = {
  /** Nobody votes in an epoch after its last batch. */
  endsAtOnce: true,
  /** A newcomer believes k + 1 keys of its own list, and not k + 1 of the previous one. */
  trustsOwnList: true,
  /** A list in the options counts for nothing once the member's history has replaced it. */
  forgetsOldList: true,
  /** So many members stay that k + 1 of the new list are honest and have the state. */
  overlaps: true,
  /** A removed member serves the last batch until 2k + 1 new ones have passed it. */
  lingers: true,
  /** A member that has slept follows the approvals from list to list. */
  followsApprovals: true,
  /** A newcomer votes when it is level with 2k members, even if they are newcomers too. */
  countsNewcomers: true,
}
type Rules = typeof RULES

type List = readonly string[]
const faultsOf = ({ length }: List): number => (length - 1) / 3
const quorumOf = (list: List): number => 2 * faultsOf(list) + 1
const FORGED = 'forged'
const CLOSE = 'close'

interface Node {
  readonly key: string
  /** The epoch whose list its operator gave it. */
  readonly listed: number
  epoch: number
  /** Null: it has no state yet. */
  batches: string[] | null
  /** The heights of its last two checkpoints, and of the first batch that it still has. */
  checkpoints: number[]
  oldest: number
  isVoter: boolean
}

class Schedule {
  readonly #rules: Rules
  readonly #random: SeededRandom
  readonly #lists: List[] = [['k0', 'k1', 'k2', 'k3']]
  /** By epoch: the number of batches before it. */
  readonly #bases = [0]
  readonly #twins = new Set<string>()
  /** By epoch and height. */
  readonly #decided = new Map<string, string>()
  readonly #histories: string[][] = []
  #nodes: Node[] = []
  #keys = 4
  #isCalm = false

  constructor(rules: Rules, seed: number) {
    this.#rules = rules
    this.#random = new SeededRandom(seed)
    this.#twins.add(this.#random.pick(this.#lists[0]))
    this.#start(this.#lists[0], 0)
  }

  play(): 'agrees' | 'forks' | 'stalls' {
    const random = this.#random
    for (let phase = random.below(8); phase >= 0; phase--) {
      const awake = this.#nodes.filter(() => random.chance(0.8))
      for (let step = random.below(40); step > 0 && awake.length > 0; step--) this.#step(random.pick(awake), awake)
    }
    // The twins fall silent, and the network loses nothing.
    this.#isCalm = true
    const before = Math.max(0, ...this.#histories.map(({ length }) => length))
    const hasEnded = (): boolean =>
      this.#nodes.every(({ key, batches }) => !this.#lists.at(-1)!.includes(key) || (batches?.length ?? 0) > before)
    for (let round = 0; round < 60 && !hasEnded(); round++)
      for (const node of this.#nodes) this.#step(node, this.#nodes)
    const longest = this.#histories.reduce((a, b) => (a.length >= b.length ? a : b), [])
    const agrees = this.#histories.every(each => each.every((batch, i) => batch === longest[i] && batch !== FORGED))
    return !agrees ? 'forks' : hasEnded() ? 'agrees' : 'stalls'
  }

  #step(node: Node, awake: readonly Node[]): void {
    if (!this.#nodes.includes(node)) return
    const heard = awake.filter(each => this.#nodes.includes(each))
    if (!this.#lists[node.epoch].includes(node.key)) return this.#retire(node, heard)
    if (!this.#isCalm && this.#isFooled(node)) return void this.#histories.push([...(node.batches ?? []), FORGED])
    if (!this.#sync(node, heard) && !this.#skip(node, heard)) this.#vote(node, heard)
  }

  #vote(node: Node, heard: readonly Node[]): void {
    if (node.batches === null) return
    const height = node.batches.length
    const isFirst = node.batches.at(-1) === CLOSE
    const epoch = !this.#rules.endsAtOnce && isFirst && this.#random.chance(0.5) ? node.epoch - 1 : node.epoch
    const list = this.#lists[epoch]
    const level = heard.filter(each => list.includes(each.key) && each.batches?.length === height)
    const voters = level.filter(({ isVoter }) => isVoter).length + this.#helpers(list)
    node.isVoter ||= (this.#rules.countsNewcomers ? level.length + this.#helpers(list) : voters + 1) >= quorumOf(list)
    if (voters < quorumOf(list)) return
    const mayClose = !this.#isCalm && epoch === this.#lists.length - 1 && this.#random.chance(0.4)
    const place = `${epoch} ${height}`
    if (!this.#decided.has(place)) {
      this.#decided.set(place, mayClose ? CLOSE : place)
      if (mayClose) this.#plan(list, height + 1)
    }
    this.#append(node, this.#decided.get(place)!)
  }

  /** A decision carries its certificate, so one holder is enough. It must be known by a key of the member's list. */
  #sync(node: Node, heard: readonly Node[]): boolean {
    const height = node.batches?.length ?? Number.POSITIVE_INFINITY
    const holder = heard.find(
      ({ key, batches, oldest }) =>
        this.#lists[node.epoch].includes(key) && oldest <= height && height < (batches?.length ?? 0),
    )
    if (holder !== undefined) this.#append(node, holder.batches![height])
    return holder !== undefined
  }

  /** A checkpoint needs k + 1 signers of a list that the member trusts. */
  #skip(node: Node, heard: readonly Node[]): boolean {
    const lists = this.#lists.slice(node.epoch, this.#rules.followsApprovals ? undefined : node.epoch + 1)
    const first = node.batches === null ? this.#bases[node.epoch] : node.batches.length + 1
    for (const list of lists) {
      const members = heard.filter(({ key }) => list.includes(key))
      for (const height of members.flatMap(({ checkpoints }) => checkpoints)) {
        const signers = members.filter(({ checkpoints }) => checkpoints.includes(height))
        if (height < first || signers.length <= faultsOf(list)) continue
        const batches = signers[0].batches!.slice(0, height)
        const epoch = batches.filter(batch => batch === CLOSE).length
        Object.assign(node, { batches, epoch, checkpoints: [height], oldest: height })
        return true
      }
    }
    return false
  }

  #append(node: Node, batch: string): void {
    node.batches = [...node.batches!, batch]
    this.#histories.push(node.batches)
    if (batch === CLOSE) node.epoch++
    const isMember = this.#lists[node.epoch].includes(node.key)
    if (!isMember || (batch !== CLOSE && node.batches.length % 3 > 0)) return
    node.checkpoints = [...node.checkpoints.slice(-1), node.batches.length]
    if (node.checkpoints.length === 2) node.oldest = node.checkpoints[0]
  }

  #isFooled({ epoch, listed, batches }: Node): boolean {
    const trusted = [epoch]
    if (!this.#rules.trustsOwnList && batches === null) trusted.push(epoch - 1)
    if (!this.#rules.forgetsOldList) trusted.push(listed)
    return trusted.some(each => this.#helpers(this.#lists[each]) > faultsOf(this.#lists[each]))
  }

  #retire(node: Node, heard: readonly Node[]): void {
    const passed = (list: List): number =>
      heard.filter(each => list.includes(each.key) && each.batches !== null && each.epoch >= node.epoch).length
    const isSafe = this.#lists.slice(node.epoch).some(list => passed(list) + this.#helpers(list) >= quorumOf(list))
    if (this.#rules.lingers && !isSafe) return
    this.#nodes = this.#nodes.filter(each => each !== node)
    const inUse = this.#lists.slice(Math.min(...this.#nodes.map(({ epoch }) => epoch))).flat()
    for (const key of this.#lists.flat()) if (!inUse.includes(key)) this.#twins.add(key)
  }

  /** The operators choose a list with at most k twins. */
  #plan(list: List, base: number): void {
    const random = this.#random
    const size = random.pick([4, 4, 7])
    const k = (size - 1) / 3
    const stayersMin = this.#rules.overlaps ? k + 1 + Math.min(k, faultsOf(list)) : k + 1
    const stayers = [...list]
    const remove = (key: string): void => void stayers.splice(stayers.indexOf(key), 1)
    for (const key of list.filter(each => this.#twins.has(each)).slice(k)) remove(key)
    while (stayers.length > size || (stayers.length > stayersMin && random.chance(0.7))) remove(random.pick(stayers))
    const newcomers = Array.from({ length: size - stayers.length }, () => `k${this.#keys++}`)
    const next = [...stayers, ...newcomers]
    for (const key of newcomers) if (this.#helpers(next) < k && random.chance(0.5)) this.#twins.add(key)
    this.#lists.push(next)
    this.#bases.push(base)
    this.#start(newcomers, this.#lists.length - 1)
  }

  #start(keys: List, epoch: number): void {
    for (const key of keys.filter(each => !this.#twins.has(each)))
      this.#nodes.push({
        key,
        listed: epoch,
        epoch,
        batches: epoch === 0 ? [] : null,
        checkpoints: [],
        oldest: 0,
        isVoter: epoch === 0,
      })
  }

  #helpers(list: List): number {
    return this.#isCalm ? 0 : list.filter(key => this.#twins.has(key)).length
  }
}

const outcomesOf = (rules: Rules, seeds: number): string[] => [
  ...new Set(Array.from({ length: seeds }, (_, seed) => new Schedule(rules, seed + 1).play())),
]

test('with all rules, the honest members agree and go on', () => {
  expect(outcomesOf(RULES, SCHEDULES)).toEqual(['agrees'])
})

test.each<[keyof Rules, string]>([
  ['endsAtOnce', 'forks'],
  ['trustsOwnList', 'forks'],
  ['forgetsOldList', 'forks'],
  ['overlaps', 'stalls'],
  ['lingers', 'stalls'],
  ['followsApprovals', 'stalls'],
  ['countsNewcomers', 'stalls'],
])('without the rule %s, a schedule %s', (rule, outcome) => {
  const seeds = Array.from({ length: 20_000 }, (_, i) => i + 1)
  expect(seeds.some(seed => new Schedule({ ...RULES, [rule]: false }, seed).play() === outcome)).toBe(true)
})
