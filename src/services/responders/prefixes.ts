// A member announces how its patterns begin, so that a caller contacts only the members that may serve its topics.
// The prefixes of a topic are the empty one, the name of its bus, and that name with each further token of the topic.
import { TOPIC_PATTERNS } from '../../base/pattern-tree.js'

const TOKENS_MAX = 8
/** This many hashes fit into the smallest packet. */
const ANNOUNCED_MAX = 64

const FNV_OFFSET_BASIS = 0x811c9dc5
const FNV_PRIME = 0x01000193

/** The hash of the empty prefix. */
export const ANY_TOPIC = FNV_OFFSET_BASIS

/** The hashes of all prefixes, from the shortest on: FNV-1a of the UTF-16 code units, with a dot after each part. */
function hashesOf(parts: readonly string[]): number[] {
  const hashes = [ANY_TOPIC]
  let hash = ANY_TOPIC
  for (const part of parts) {
    for (let i = 0; i < part.length; i++) hash = Math.imul(hash ^ part.charCodeAt(i), FNV_PRIME)
    hash = Math.imul(hash ^ 0x2e, FNV_PRIME)
    hashes.push(hash >>> 0)
  }
  return hashes
}

const tokensOf = (topic: string): string[] => topic.split(TOPIC_PATTERNS.separator, TOKENS_MAX)

export const prefixesOfTopic = (bus: string, topic: string): number[] => hashesOf([bus, ...tokensOf(topic)])

function prefixesOfPattern(bus: string, pattern: string): number[] {
  const tokens = tokensOf(pattern)
  const wildcard = tokens.findIndex(token => token === TOPIC_PATTERNS.anyOne || token === TOPIC_PATTERNS.anyRest)
  return hashesOf([bus, ...(wildcard < 0 ? tokens : tokens.slice(0, wildcard))])
}

/**
 * Has a prefix of each pattern to which this member has ever responded. Closed responders are not removed, so a
 * program that keeps opening and closing them causes a bounded number of announcements.
 */
export class AnnouncedPrefixes {
  /** By the hash of each announced prefix: the hashes of all its own prefixes. */
  #chains = new Map<number, readonly number[]>()
  /** It falls whenever there are too many prefixes. */
  #chainLengthMax = TOKENS_MAX + 2

  get hashes(): number[] {
    return [...this.#chains.keys()]
  }

  /** Returns whether `hashes` has changed. */
  add(bus: string, pattern: string): boolean {
    const chain = prefixesOfPattern(bus, pattern)
    if (chain.some(hash => this.#chains.has(hash))) return false
    this.#put(chain)
    while (this.#chains.size > ANNOUNCED_MAX) {
      const chains = this.#chains.values()
      this.#chains = new Map()
      this.#chainLengthMax--
      for (const each of chains) this.#put(each)
    }
    return true
  }

  #put(chain: readonly number[]): void {
    const cut = chain.slice(0, this.#chainLengthMax)
    this.#chains.set(cut.at(-1)!, cut)
  }
}
