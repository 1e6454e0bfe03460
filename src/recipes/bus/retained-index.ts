import type { TurnBudget } from '../../runtime/turn-budget.js'
import type { RetainedValue, RetainedValues, TopicChange } from '../../services/machines/topics.js'
import { hasWildcard, matcherOf } from './patterns.js'
import { TopicTree } from './topic-tree.js'

/** The results of the trie are sorted in one piece. A wider pattern scans the values, which are in order already. */
const NODES_MAX = 8_192

/**
 * Finds the retained values of one copy by pattern, within the budget of each turn. Its trie is built for the first
 * wildcard, so a member that only keeps the values has none.
 */
export class RetainedIndex {
  readonly values: RetainedValues
  readonly #budget: TurnBudget
  readonly #tree = new TopicTree<string>()
  /** For each topic in the trie, a number that rises in the order of publication. */
  readonly #ranks = new Map<string, number>()
  #built: Promise<void> | undefined
  #changes = 0

  constructor(values: RetainedValues, budget: TurnBudget) {
    this.values = values
    this.#budget = budget
  }

  onChange([kind, topic]: TopicChange): void {
    if (this.#built === undefined) return
    if (kind === 'retain') this.#rank(topic, ++this.#changes)
    else if (this.#ranks.delete(topic)) this.#tree.delete(topic)
  }

  /** Visits the matching values in the order of publication. It may skip or repeat a topic that changes meanwhile. */
  async search(pattern: string, visit: (value: RetainedValue) => void): Promise<void> {
    const visitTopic = (topic: string): void => {
      if (this.values.has(topic)) visit(this.values.get(topic)!)
    }
    if (!hasWildcard(pattern)) return visitTopic(pattern)
    this.#built ??= this.#build()
    await this.#built
    if (this.#budget.spend()) await this.#budget.renewed()
    const topics = this.#tree.match(pattern, NODES_MAX)
    if (topics === undefined) {
      const matcher = matcherOf(pattern)
      return this.#scan(value => matcher.test(value.topic) && visit(value))
    }
    for (const topic of topics.sort((a, b) => this.#ranks.get(a)! - this.#ranks.get(b)!)) visitTopic(topic)
  }

  #build(): Promise<void> {
    let rank = -this.values.size
    return this.#scan(({ topic }) => this.#ranks.has(topic) || this.#rank(topic, rank++))
  }

  #rank(topic: string, rank: number): void {
    if (!this.#ranks.has(topic)) this.#tree.set(topic, topic)
    this.#ranks.set(topic, rank)
  }

  async #scan(visit: (value: RetainedValue) => void): Promise<void> {
    // A value that changes moves to the end, so a fast feed could keep an unbounded loop going.
    let left = this.values.size
    for (const value of this.values.values()) {
      if (left-- === 0) return
      visit(value)
      if (this.#budget.spend()) await this.#budget.renewed()
    }
  }
}
