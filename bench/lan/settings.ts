import type { Order } from 'tutti'

/** What all members of a run have in common. Each field is a flag of `tutti bench lan`. */
export interface LanSettings {
  readonly members: number
  /** How many members send: the first ones by name. */
  readonly senders: number
  /** Bytes in a message. */
  readonly size: number
  /** Messages per second of each sender. Default: as many as the group takes. */
  readonly rate?: number
  readonly order: Order
  readonly warmUp: number
  readonly seconds: number
  /** Whether the members keep logs, and whether they use `peers`. */
  readonly log: boolean
  readonly peers: boolean
  readonly servers?: number
  readonly confirm?: 'all' | 'majority'
  readonly quorumMin?: number
  readonly votersMax?: number
}

/** The flags in which another member differs, such as "--size 200 instead of --size 1000". Empty if there are none. */
export function differences(theirs: object | undefined, ours: LanSettings): string {
  const [there, here] = [theirs ?? {}, ours].map(each => new Map(Object.entries(each)))
  return [...new Set([...here.keys(), ...there.keys()])]
    .filter(key => there.get(key) !== here.get(key))
    .map(key => `${flagOf(key, there.get(key))} instead of ${flagOf(key, here.get(key))}`)
    .join(', and ')
}

function flagOf(key: string, value: unknown): string {
  const flag = `--${key.replace(/[A-Z]/g, letter => `-${letter.toLowerCase()}`)}`
  if (value === undefined || value === false) return `no ${flag}`
  return value === true ? flag : `${flag} ${JSON.stringify(value).replaceAll('"', '')}`
}
