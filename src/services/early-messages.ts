/** Direct messages that have overtaken the view to which they belong (see `Service`), by the sender's incarnation. */
export class EarlyMessages<Message> {
  readonly #bySender = new Map<string, Message[]>()

  add(from: string, message: Message): void {
    if (this.#bySender.has(from)) this.#bySender.get(from)!.push(message)
    else this.replace(from, message)
  }

  /** For a request that supersedes the sender's earlier ones. */
  replace(from: string, message: Message): void {
    this.#bySender.set(from, [message])
  }

  take(from: string): Message[] {
    const messages = this.#bySender.get(from) ?? []
    this.#bySender.delete(from)
    return messages
  }

  takeAll(): (readonly [from: string, message: Message])[] {
    return [...this.#bySender.keys()].flatMap(from => this.take(from).map(message => [from, message] as const))
  }
}
