// Topics and patterns follow NATS: they are tokens separated by dots. In a pattern, the token `*` matches any one
// token, and a final token `>` matches one or more. Within a longer token, both are ordinary characters.
import { inspect } from 'node:util'
import { TuttiError } from 'tutti'

const isWildcard = (token: string): boolean => token === '*' || token === '>'

export const hasWildcard = (topic: unknown): boolean => typeof topic === 'string' && topic.split('.').some(isWildcard)

export function checkPattern(pattern: string): void {
  const tokens = tokensOf('a pattern', pattern)
  if (tokens.slice(0, -1).includes('>')) throw wrong(`'>' must be the last token of a pattern: ${inspect(pattern)}`)
}

/** Rejects wildcards and empty tokens, because no pattern could select just such a topic. */
export function checkRetainedTopic(topic: string): void {
  if (tokensOf('a retained topic', topic).some(isWildcard))
    throw wrong(`a retained topic cannot have a wildcard: ${inspect(topic)}`)
}

/** For testing many retained topics against one pattern. */
export function matcherOf(pattern: string): RegExp {
  const sourceOf = (token: string): string =>
    token === '*' ? '[^.]+' : token === '>' ? '.+' : token.replace(/[\\^$*+?()[\]{}|]/g, '\\$&')
  return new RegExp(`^${pattern.split('.').map(sourceOf).join('\\.')}$`, 's')
}

function tokensOf(what: string, text: string): string[] {
  const tokens = typeof text === 'string' ? text.split('.') : ['']
  if (!tokens.includes('')) return tokens
  throw wrong(`${what} must be a string of tokens between dots, none of them empty, not ${inspect(text)}`)
}

const wrong = (message: string): TuttiError => new TuttiError('ERR_TUTTI_OPTION', message)

/** Stores values by pattern in a trie of tokens, so that patterns that cannot match do not slow a search down. */
export class PatternTree<Value> {
  readonly #values = new Set<Value>()
  readonly #children = new Map<string, PatternTree<Value>>()

  get isEmpty(): boolean {
    return this.#values.size + this.#children.size === 0
  }

  add(pattern: string, value: Value): void {
    let node: PatternTree<Value> = this
    for (const token of pattern.split('.')) {
      if (!node.#children.has(token)) node.#children.set(token, new PatternTree())
      node = node.#children.get(token)!
    }
    node.#values.add(value)
  }

  delete(pattern: string, value: Value): void {
    const tokens = pattern.split('.')
    const path: PatternTree<Value>[] = [this]
    for (const token of tokens) path.push(path.at(-1)!.#children.get(token)!)
    path.at(-1)!.#values.delete(value)
    for (let i = tokens.length; i > 0 && path[i].isEmpty; i--) path[i - 1].#children.delete(tokens[i - 1])
  }

  /** The values of the patterns that match the topic. */
  match(topic: string): Value[] {
    const tokens = topic.split('.')
    if (tokens.includes('')) return []
    const found: PatternTree<Value>[] = []
    let nodes: PatternTree<Value>[] = [this]
    for (const token of tokens) {
      const next: PatternTree<Value>[] = []
      for (const node of nodes) {
        const [rest, any, literal] = ['>', '*', token].map(key => node.#children.get(key))
        if (rest !== undefined) found.push(rest)
        if (any !== undefined) next.push(any)
        if (literal !== undefined && !isWildcard(token)) next.push(literal)
      }
      nodes = next
    }
    return [...found, ...nodes].flatMap(node => [...node.#values])
  }
}
