import { hash } from 'node:crypto'

export const MEMBERS_MAX = 31

export const digestOf = (data: Uint8Array | string): string => hash('sha256', data)

/** The options that must be equal at all members, because batches and checkpoints depend on them. */
export interface Settings {
  readonly group: string
  readonly messageBytesMax: number
  readonly checkpointBytes: number
  readonly hasState: boolean
  readonly hasLog: boolean
}

/** The fixed list of 3k + 1 members. A member's rank is its place among the sorted names. */
export class Roster {
  readonly names: readonly string[]
  readonly size: number
  /** k */
  readonly faultsMax: number
  readonly quorum: number
  readonly settings: Settings
  /** Part of every signed statement, which is therefore void in any other group. */
  readonly digest: string

  /** @param fingerprints  of the public keys, by name */
  constructor(fingerprints: ReadonlyMap<string, string>, settings: Settings) {
    const { group, messageBytesMax, checkpointBytes, hasState, hasLog } = settings
    this.names = [...fingerprints.keys()].sort()
    this.size = this.names.length
    this.faultsMax = (this.size - 1) / 3
    // B1: any two quorums share an honest member.
    this.quorum = 2 * this.faultsMax + 1
    this.settings = settings
    const members = this.names.map(name => [name, fingerprints.get(name)])
    this.digest = digestOf(JSON.stringify([group, members, messageBytesMax, checkpointBytes, hasState, hasLog]))
  }
}
