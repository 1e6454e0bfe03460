// The messages of proto/byzantine.proto, which describes their fields. Decoding checks and copies every field, so a
// faulty member cannot pad a message that honest members pass on.
import { tutti } from '../../wire/generated/byzantine.js'
import { MEMBERS_MAX } from './roster.js'

export const SIGNATURE_BYTES = 64
export const FETCH_RANGES_MAX = 128
const KEY_BYTES_MAX = 64

type Parser<T> = (value: unknown) => T
type Values<Fields> = { readonly [Name in keyof Fields]: Fields[Name] extends Parser<infer T> ? T : never }
type Omissible<T> = { [Name in keyof T]: undefined extends T[Name] ? Name : never }[keyof T]
type Parsed<Fields, T = Values<Fields>> = Omit<T, Omissible<T>> & Partial<Pick<T, Omissible<T>>>

function checked<T>(isValid: (value: T) => boolean): Parser<T> {
  return value => {
    if (!isValid(value as T)) throw new RangeError('malformed field')
    return value as T
  }
}

function struct<Fields extends Record<string, Parser<unknown>>>(fields: Fields): Parser<Parsed<Fields>> {
  const entries = Object.entries(fields).map(([name, parse]) => ({ name, parse }))
  return value => {
    // Cloning the shape is faster than adding the fields one by one.
    const copy: Record<string, unknown> = { ...fields }
    for (const { name, parse } of entries) copy[name] = parse((value as Record<string, unknown>)[name])
    return copy as Parsed<Fields>
  }
}

function list<T>(parse: Parser<T>, lengthMax = MEMBERS_MAX): Parser<readonly T[]> {
  const bounded = checked<unknown[]>(({ length }) => length <= lengthMax)
  return value => bounded(value).map(parse)
}

function optional<T>(parse: Parser<T>): Parser<T | null> {
  return value => (value == null ? null : parse(value))
}

/** A field that only a group with several epochs has. */
function omissible<T>(parse: Parser<T>): Parser<T | undefined> {
  return value => (value == null ? undefined : parse(value))
}

const count = checked<number>(value => Number.isSafeInteger(value) && value >= 0)
const text = checked<string>(({ length }) => length <= 512)
const digest = checked<string>(value => /^[0-9a-f]{64}$/.test(value))
const id = checked<string>(value => /^([0-9a-f]{16})?$/.test(value))
const flag: Parser<boolean> = Boolean
const bytes: Parser<Uint8Array> = value => new Uint8Array(value as Uint8Array)
const signatureSized = checked<Uint8Array>(({ length }) => length === SIGNATURE_BYTES)
const signature: Parser<Uint8Array> = value => bytes(signatureSized(value))

const epoch = struct({ number: count, id: checked<string>(value => /^([0-9a-f]{64})?$/.test(value)), base: count })
const key: Parser<Uint8Array> = value => bytes(checked<Uint8Array>(({ length }) => length <= KEY_BYTES_MAX)(value))
const listedMember = struct({ name: text, key })
const endorsements = list(struct({ signer: count, signature }))
const succession = struct({
  roster: digest,
  epoch,
  lineage: id,
  members: list(listedMember),
  approvals: endorsements,
  restoration: omissible(struct({ group: text, source: digest })),
})
const checkpoint = struct({ height: count, digest, length: count })
const signedStatus = struct({ name: text, status: bytes, signature })
const status = struct({
  roster: digest,
  session: id,
  address: text,
  port: count,
  receiveBufferBytes: count,
  lineage: id,
  height: count,
  oldest: count,
  bootstrapSessions: list(id),
  checkpoints: list(checkpoint, 2),
  convicted: list(count),
  isVoter: flag,
  isStalled: flag,
  packetBytes: count,
  reportsArrivals: flag,
  fillsLink: flag,
  level: count,
  release: count,
  graphLevelSignature: bytes,
  isStandingBy: flag,
  incumbents: list(id),
  hasLeft: flag,
  epoch: omissible(epoch),
  opening: omissible(checkpoint),
})
const claim = struct({ sender: count, session: id, number: count, digest, length: count, signature })
const batch = struct({
  height: count,
  previous: digest,
  author: count,
  claims: list(claim),
  succession: omissible(succession),
})
const vote = struct({ signer: count, height: count, round: count, isCommit: flag, digest, signature })
const certificate = struct({ round: count, votes: endorsements })
const certified = struct({ batch, certificate })
const lock = optional(certified)
const change = struct({ signer: count, height: count, round: count, locked: count, signature, lock })
const proposal = struct({ vote, batch, changes: list(change), certificate: optional(certificate) })
const fetch = struct({ digest, ranges: list(count, 2 * FETCH_RANGES_MAX) })
const report = struct({ isDirect: flag, seen: count, missed: count })
const accusation = struct({ member: count, statements: list(struct({ text, signature }), 2) })
const frame = struct({
  status: optional(signedStatus),
  claim: optional(claim),
  proposal: optional(proposal),
  vote: optional(vote),
  change: optional(change),
  decision: optional(certified),
  sync: optional(struct({ height: count })),
  fetch: optional(fetch),
  accusation: optional(accusation),
  report: optional(report),
  succession: optional(succession),
  epoch: count,
})
const position = struct({
  height: count,
  digest,
  lineage: id,
  author: count,
  index: count,
  weight: count,
  numbers: list(count),
  sessions: list(id),
  epoch: omissible(epoch),
  successions: list(succession, Number.POSITIVE_INFINITY),
  incarnations: list(id),
})
const voterRecord = struct({ height: count, round: count, change: optional(change), batch: optional(batch), lock })
const snapshotPart = struct({
  name: text,
  version: count,
  digest,
  length: count,
  baseVersion: count,
  offset: count,
  bytes,
})
const checkpointProof = struct({ height: count, statuses: list(signedStatus) })
const backupHeader = struct({
  group: text,
  takenAtMs: count,
  genesisGroup: text,
  genesisMembers: list(listedMember),
  messageBytesMax: count,
  checkpointBytes: count,
  hasState: flag,
  proof: omissible(checkpointProof),
})
const journalRecord = struct({
  roster: digest,
  owner: count,
  voter: optional(voterRecord),
  decision: optional(certified),
  genesisMembers: list(listedMember),
  author: omissible(listedMember),
  opening: omissible(position),
  snapshot: optional(snapshotPart),
  genesisGroup: omissible(text),
  proof: omissible(checkpointProof),
})

export type RosterEpoch = ReturnType<typeof epoch>
export type ListedMember = ReturnType<typeof listedMember>
export type Succession = ReturnType<typeof succession>
export type JournalRecord = ReturnType<typeof journalRecord>
export type BackupHeader = ReturnType<typeof backupHeader>
export type CheckpointProof = ReturnType<typeof checkpointProof>
export type CheckpointId = ReturnType<typeof checkpoint>
export type SignedStatus = ReturnType<typeof signedStatus>
export type ByzantineStatus = ReturnType<typeof status>
export type Claim = ReturnType<typeof claim>
export type ClaimBatch = ReturnType<typeof batch>
export type SignedVote = ReturnType<typeof vote>
export type Certificate = ReturnType<typeof certificate>
export type Certified = ReturnType<typeof certified>
export type RoundChange = ReturnType<typeof change>
export type Proposal = ReturnType<typeof proposal>
export type FetchRequest = ReturnType<typeof fetch>
export type ByzantineReport = ReturnType<typeof report>
export type Accusation = ReturnType<typeof accusation>
export type ByzantineFrame = Partial<ReturnType<typeof frame>>
export type CheckpointPosition = ReturnType<typeof position>
export type SnapshotPart = ReturnType<typeof snapshotPart>
export type VoterRecord = ReturnType<typeof voterRecord>

export interface Codec<T> {
  encode(value: T): Uint8Array
  /** Returns null if the bytes are malformed. */
  decode(bytes: Uint8Array): T | null
}

interface Generated {
  encode(value: never): { finish(): Uint8Array }
  decode(bytes: Uint8Array): unknown
}

function codec<T>(type: Generated, parse: Parser<T>): Codec<T> {
  return {
    encode: value => type.encode(value as never).finish(),
    decode(encoded) {
      try {
        return parse(type.decode(encoded))
      } catch {
        return null
      }
    },
  }
}

export const FRAME = codec<ByzantineFrame>(tutti.byzantine.Frame, frame)
export const STATUS = codec(tutti.byzantine.Status, status)
export const SUCCESSION = codec(tutti.byzantine.Succession, succession)
export const POSITION = codec(tutti.byzantine.Position, position)
export const CERTIFIED = codec(tutti.byzantine.Certified, certified)
export const SNAPSHOT_PART = codec(tutti.byzantine.SnapshotPart, snapshotPart)
export const BACKUP_HEADER = codec(tutti.byzantine.BackupHeader, backupHeader)
export const JOURNAL_RECORD = codec(tutti.byzantine.JournalRecord, journalRecord)
