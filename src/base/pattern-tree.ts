export interface PatternSyntax {
  readonly separator: string
  /** The wildcards for one token, and for all remaining ones. */
  readonly anyOne: string
  readonly anyRest: string
  readonly mayRestBeEmpty: boolean
  /** Whether no wildcard at that depth matches the topic. */
  isHidden?(tokens: readonly string[], depth: number): boolean
}

/** The patterns of `tutti/bus`, which are those of NATS. */
export const TOPIC_PATTERNS: PatternSyntax = {
  separator: '.',
  anyOne: '*',
  anyRest: '>',
  mayRestBeEmpty: false,
}

interface PatternNode<Value> {
  readonly values: Set<Value>
  readonly children: Map<string, PatternNode<Value>>
}

/** Stores values by pattern in a trie of tokens, so that patterns that cannot match do not slow a search down. */
export class PatternTree<Value> {
  readonly #syntax: PatternSyntax
  readonly #root: PatternNode<Value> = { values: new Set(), children: new Map() }

  constructor(syntax: PatternSyntax) {
    this.#syntax = syntax
  }

  add(pattern: string, value: Value): void {
    this.#path(pattern.split(this.#syntax.separator)).at(-1)!.values.add(value)
  }

  delete(pattern: string, value: Value): void {
    const tokens = pattern.split(this.#syntax.separator)
    const path = this.#path(tokens)
    path.at(-1)!.values.delete(value)
    for (let i = tokens.length; i > 0 && path[i].values.size + path[i].children.size === 0; i--)
      path[i - 1].children.delete(tokens[i - 1])
  }

  /** The values of the patterns that match the topic. */
  match(topic: string): Value[] {
    const { separator, anyOne, anyRest, mayRestBeEmpty, isHidden } = this.#syntax
    const tokens = topic.split(separator)
    const found: (PatternNode<Value> | undefined)[] = []
    let nodes = [this.#root]
    for (let depth = 0; depth < tokens.length && nodes.length > 0; depth++) {
      const token = tokens[depth]
      const allowsWildcards = !isHidden?.(tokens, depth)
      const next: typeof found = []
      for (const { children } of nodes) {
        if (allowsWildcards) {
          found.push(children.get(anyRest))
          next.push(children.get(anyOne))
        }
        if (token !== anyOne && token !== anyRest) next.push(children.get(token))
      }
      nodes = next.filter(node => node !== undefined)
    }
    if (mayRestBeEmpty) for (const { children } of nodes) found.push(children.get(anyRest))
    return [...found, ...nodes].flatMap(node => [...(node?.values ?? [])])
  }

  /** Returns the nodes from the root to the pattern, and creates those that are missing. */
  #path(tokens: readonly string[]): PatternNode<Value>[] {
    const path = [this.#root]
    for (const token of tokens) {
      const { children } = path.at(-1)!
      if (!children.has(token)) children.set(token, { values: new Set(), children: new Map() })
      path.push(children.get(token)!)
    }
    return path
  }
}
