/** The messages take turns on this many topics. */
export const TOPICS = 100

/** `step` is the distance between two matches. Both patterns match the last of every `TOPICS` messages. */
export const ALL = { pattern: 'line.>', step: 1 }
export const ONE_TOPIC = { pattern: `line.${TOPICS - 1}`, step: TOPICS }

const topics = Array.from({ length: TOPICS }, (_, i) => `line.${i}`)

export const topicOf = n => topics[n % TOPICS]

/** The number of messages that have at least `totalBytes`. It is a multiple of `TOPICS`. */
export const countFor = (totalBytes, messageBytes) => TOPICS * Math.ceil(totalBytes / messageBytes / TOPICS)

/** Checks that a consumer gets each of its messages once, whole and in order. */
export class Sequence {
  #next
  #step
  #messageBytes

  /** @param first  the number of the first message that the consumer would get if it matched all */
  constructor({ first, step, messageBytes }) {
    this.#next = first + step - 1
    this.#step = step
    this.#messageBytes = messageBytes
  }

  check({ n, text }) {
    if (n !== this.#next) throw new Error(`a consumer got message ${n} in place of ${this.#next}`)
    if (text.length !== this.#messageBytes) throw new Error(`message ${n} has ${text.length} B`)
    this.#next += this.#step
  }
}
