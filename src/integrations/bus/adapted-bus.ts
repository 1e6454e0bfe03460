/** The part of `TopicBus` on which the adapters build. */
export interface AdaptedBus {
  readonly hasQuorum: boolean
  publish(topic: string, data: unknown, lost?: () => Promise<void>): Promise<void>
  subscribe<T = unknown>(topic: string, subscriber: (data: T) => unknown): () => void
}
