interface TopicNode<Value> {
  value: Value | undefined
  /** Undefined in a leaf, because most nodes are leaves. */
  children: Map<string, TopicNode<Value>> | undefined
}

const newNode = <Value>(): TopicNode<Value> => ({ value: undefined, children: undefined })

/** Stores a value for each topic in a trie of tokens, and finds them by pattern: the reverse of `PatternTree`. */
export class TopicTree<Value> {
  readonly #root = newNode<Value>()

  set(topic: string, value: Value): void {
    let node = this.#root
    for (const token of topic.split('.')) {
      node.children ??= new Map()
      if (!node.children.has(token)) node.children.set(token, newNode())
      node = node.children.get(token)!
    }
    node.value = value
  }

  delete(topic: string): void {
    const tokens = topic.split('.')
    const path = [this.#root]
    for (const token of tokens) {
      const child = path.at(-1)!.children?.get(token)
      if (child === undefined) return
      path.push(child)
    }
    path.at(-1)!.value = undefined
    for (let i = tokens.length; i > 0 && path[i].value === undefined && !path[i].children?.size; i--)
      path[i - 1].children!.delete(tokens[i - 1])
  }

  /** The values of the matching topics. Returns undefined if the wildcards cover more than `nodesMax` nodes. */
  match(pattern: string, nodesMax: number): Value[] | undefined {
    let nodes = [this.#root]
    let left = nodesMax
    for (const token of pattern.split('.')) {
      const next: TopicNode<Value>[] = []
      // For '>', the loop also visits the nodes that it adds.
      for (const { children } of nodes) {
        if (children === undefined) continue
        if (token === '*' || token === '>') {
          left -= children.size
          if (left < 0) return undefined
          next.push(...children.values())
          if (token === '>') nodes.push(...children.values())
        } else if (children.has(token)) next.push(children.get(token)!)
      }
      nodes = next
    }
    return nodes.map(({ value }) => value).filter(value => value !== undefined)
  }
}
