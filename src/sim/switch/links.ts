/** The link between a host and its port of the switch. Sizes and rates count whole frames, with their headers. */
export interface Link {
  /** The rate in each direction. 12,500 is 100 Mbit/s. Default: the `bytesPerMs` of the simulation. */
  readonly bytesPerMs?: number
  /** Size of the port's queue towards the host. Frames that do not fit are dropped. Default: 131,072. */
  readonly queueBytes?: number
  /** Size of the host's own queue towards the switch. Frames that do not fit are dropped. Default: Infinity. */
  readonly sendQueueBytes?: number
  /** Share of the frames towards the host that are lost, from 0 to 1. Default: 0. */
  readonly loss?: number
  /** The mean number of consecutive frames that `loss` drops. Default: 1, which means independent losses. */
  readonly burstPackets?: number
  /**
   * Gives multicast towards the host a second queue of `queueBytes` with this rate, as on Wi-Fi. Default: no second
   * queue.
   */
  readonly multicastBytesPerMs?: number
  /** Share of the multicast frames towards the host that are lost in addition, from 0 to 1. Default: 0. */
  readonly multicastLoss?: number
  /**
   * Puts a policer with this rate before the port's queue: a token bucket that drops the excess and delays nothing.
   * Default: no policer.
   */
  readonly policerBytesPerMs?: number
  /** Size of the policer's bucket, which is the largest burst that passes. Default: 16,384. */
  readonly policerBurstBytes?: number
}

type WithoutDefault = 'multicastBytesPerMs' | 'policerBytesPerMs'

/** A link with its defaults. */
export type LinkShape = Required<Omit<Link, WithoutDefault>> & Pick<Link, WithoutDefault>

interface ScopedLink {
  readonly link: Link
  /** Undefined for all hosts. */
  readonly hosts: ReadonlySet<string> | undefined
}

const DEFAULTS = {
  queueBytes: 131_072,
  sendQueueBytes: Infinity,
  loss: 0,
  burstPackets: 1,
  multicastLoss: 0,
  policerBurstBytes: 16_384,
}

/** The links of all hosts. Where several calls of `shape` set the same field of a host, the latest one counts. */
export class Links {
  readonly #always: LinkShape
  readonly #shaped = new Set<ScopedLink>()
  /** Cache by host: every frame needs its link, and links seldom change. */
  readonly #shapes = new Map<string, LinkShape>()

  constructor(bytesPerMs: number, always: Link) {
    this.#always = { ...DEFAULTS, bytesPerMs, ...checked(always) }
  }

  /** Whether all hosts have the permanent link. */
  get healed(): boolean {
    return this.#shaped.size === 0
  }

  /** Returns a function that undoes the change. */
  shape(link: Link, hosts: string | readonly string[] | undefined): () => void {
    const scoped = { link: checked(link), hosts: hosts === undefined ? undefined : namesOf(hosts) }
    this.#shaped.add(scoped)
    this.#shapes.clear()
    return () => {
      this.#shaped.delete(scoped)
      this.#shapes.clear()
    }
  }

  heal(): void {
    this.#shaped.clear()
    this.#shapes.clear()
  }

  of(host: string): LinkShape {
    let shape = this.#shapes.get(host)
    if (shape === undefined) {
      shape = this.#always
      for (const { link, hosts } of this.#shaped) if (hosts?.has(host) !== false) shape = { ...shape, ...link }
      this.#shapes.set(host, shape)
    }
    return shape
  }
}

type Rule = readonly [range: string, holds: (value: number) => boolean]

const RATE: Rule = ['a finite number above 0', value => value > 0 && value < Infinity]
const SIZE: Rule = ['a number above 0', value => value > 0]
const SHARE: Rule = ['a number from 0 to 1', value => value >= 0 && value <= 1]
const RULES: Readonly<Record<keyof Link, Rule>> = {
  bytesPerMs: RATE,
  queueBytes: SIZE,
  sendQueueBytes: SIZE,
  loss: SHARE,
  burstPackets: ['a finite number of at least 1', value => value >= 1 && value < Infinity],
  multicastBytesPerMs: RATE,
  multicastLoss: SHARE,
  policerBytesPerMs: RATE,
  policerBurstBytes: RATE,
}

/** Returns the fields that are set. A misspelt name must throw, because the run would use a fast link and pass. */
function checked(link: Link): Link {
  if (typeof link !== 'object' || link === null)
    throw new TypeError(`a link is an object such as { bytesPerMs: 12_500 }, not ${link}`)
  const fields = Object.entries(link).filter(([, value]) => value !== undefined)
  for (const [name, value] of fields) {
    if (!Object.hasOwn(RULES, name))
      throw new RangeError(`${name} is not a field of a link; use ${Object.keys(RULES).join(', ')}`)
    const [range, holds] = RULES[name as keyof Link]
    if (typeof value !== 'number' || !holds(value))
      throw new RangeError(`${name} of a link must be ${range}, not ${value}`)
  }
  return Object.fromEntries(fields)
}

function namesOf(hosts: string | readonly string[]): ReadonlySet<string> {
  const names = [hosts].flat()
  if (names.some(name => typeof name !== 'string'))
    throw new TypeError(`hosts must be a member's name or an array of names, not ${JSON.stringify(hosts)}`)
  return new Set(names)
}
