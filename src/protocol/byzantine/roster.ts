// Rules such as B1 are defined in docs/internals/byzantine.md.

import { hash } from 'node:crypto'
import { TuttiError } from '../../base/errors.js'
import type { PublicKeys, SignaturePort } from '../../base/ports.js'

export const MEMBERS_MAX = 31

export const digestOf = (data: Uint8Array | string): string => hash('sha256', data)

/** The options that must be equal at all members, because batches and checkpoints depend on them. */
export interface AgreedSettings {
  readonly group: string
  readonly messageBytesMax: number
  readonly checkpointBytes: number
  readonly hasState: boolean
  readonly hasLog: boolean
}

interface Epoch {
  readonly number: number
  readonly id: string
  readonly base: number
}

interface ListedMember {
  readonly name: string
  readonly key: Uint8Array
}

export const FIRST_EPOCH: Epoch = Object.freeze({ number: 0, id: '', base: 0 })

export const epochOf = ({ epoch }: { readonly epoch?: Epoch | undefined }): Epoch => epoch ?? FIRST_EPOCH

export const isSameEpoch = (a: Epoch, b: Epoch): boolean => a.number === b.number && a.id === b.id && a.base === b.base

export const isSameMember = (a: ListedMember, b: ListedMember): boolean =>
  a.name === b.name && Buffer.compare(a.key, b.key) === 0

export const isSameList = (a: readonly ListedMember[], b: readonly ListedMember[]): boolean =>
  a.length === b.length && a.every((member, rank) => isSameMember(member, b[rank]))

/** @throws TuttiError if the port was written for a group with fixed members */
export function publicKeysOf({ publicKeys }: SignaturePort): PublicKeys {
  if (publicKeys !== undefined) return publicKeys
  throw new TuttiError('ERR_TUTTI_UNSUPPORTED', 'a change of members needs ports.signatures.publicKeys')
}

/** The 3k + 1 members of one epoch. A member's rank is its place among the sorted names. */
export class Roster {
  readonly names: readonly string[]
  readonly size: number
  /** The k of 3k + 1: how many members may be faulty. */
  readonly faultsMax: number
  readonly quorum: number
  readonly settings: AgreedSettings
  readonly signatures: SignaturePort
  readonly epoch: Epoch
  /** By rank. Empty if the port has no `publicKeys`. */
  readonly members: readonly ListedMember[]
  /** The digest of the members and the settings. */
  readonly digest: string
  /** B23: part of every signed statement, which is therefore void in any other group or epoch. */
  readonly scope: string

  constructor(signatures: SignaturePort, settings: AgreedSettings, epoch = FIRST_EPOCH) {
    const { group, messageBytesMax, checkpointBytes, hasState, hasLog } = settings
    const { fingerprints, publicKeys } = signatures
    this.names = [...fingerprints.keys()].sort()
    this.size = this.names.length
    this.faultsMax = (this.size - 1) / 3
    // B1: any two quorums share an honest member.
    this.quorum = 2 * this.faultsMax + 1
    this.settings = settings
    this.signatures = signatures
    this.epoch = epoch
    this.members = publicKeys ? this.names.map(name => ({ name, key: publicKeys.encoded.get(name)! })) : []
    const members = this.names.map(name => [name, fingerprints.get(name)])
    this.digest = digestOf(JSON.stringify([group, members, messageBytesMax, checkpointBytes, hasState, hasLog]))
    this.scope = epoch.number === 0 ? this.digest : digestOf(`${this.digest} ${epoch.number} ${epoch.id} ${epoch.base}`)
  }

  /** The same members in another epoch. */
  at(epoch: Epoch): Roster {
    return new Roster(this.signatures, this.settings, epoch)
  }

  /** Other members with the same settings. @throws TuttiError if a key is invalid */
  with(members: readonly ListedMember[], epoch: Epoch, group = this.settings.group): Roster {
    const signatures = publicKeysOf(this.signatures).open(new Map(members.map(({ name, key }) => [name, key])))
    return new Roster(signatures, { ...this.settings, group }, epoch)
  }

  /** Whether this roster has the member of `other` with that name, and with the same key. */
  keeps(other: Roster, name: string): boolean {
    const fingerprint = this.signatures.fingerprints.get(name)
    return fingerprint !== undefined && fingerprint === other.signatures.fingerprints.get(name)
  }
}
