import type { StreamMeta } from 'tutti'

/** The metadata of a stream that carries a file. A program that sends to `tutti receive` may omit all but the name. */
export type FileMeta = {
  readonly name: string
  readonly size?: number | undefined
  /** The checksum, in lowercase hexadecimal digits. */
  readonly sha256?: string | undefined
  /** Permission bits. */
  readonly mode?: number | undefined
}

/** What `tutti send` adds, because it may send a file more than once. */
export type RepeatMeta = {
  /** The same for all streams of one command. */
  readonly transfer: string
  /** The incarnations of the members that do not need this stream. */
  readonly skip: readonly string[]
}

/** Undefined for the stream of a program. */
export function repeatMetaOf({ transfer, skip }: StreamMeta): RepeatMeta | undefined {
  return typeof transfer === 'string' && Array.isArray(skip) ? { transfer, skip } : undefined
}

/** What `tutti send` adds, so that no receiver gets bytes that it has, or holds the others up. */
export type OfferMeta = {
  /** Counts the streams of one command. A receiver's answer quotes it. */
  readonly offer: number
  /** A receiver gives the file up when its disk has hung for this time. */
  readonly timeoutMs: number
}

/** Undefined for the stream of a program. */
export function offerMetaOf({ offer, timeoutMs }: StreamMeta): OfferMeta | undefined {
  return typeof offer === 'number' && typeof timeoutMs === 'number' && timeoutMs > 0 ? { offer, timeoutMs } : undefined
}

/** @throws Error if the meta does not describe a file */
export function fileMetaOf({ name, size, sha256, mode }: StreamMeta): FileMeta {
  if (typeof name !== 'string') throw new Error('the stream has no file name in meta.name')
  if (sha256 !== undefined && !(typeof sha256 === 'string' && /^[0-9a-f]{64}$/i.test(sha256)))
    throw new Error('meta.sha256 must be 64 hexadecimal digits')
  return { name, size: countOf('size', size), sha256: sha256?.toLowerCase(), mode: countOf('mode', mode) }
}

function countOf(field: string, value: unknown): number | undefined {
  if (value === undefined || (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0)) return value
  throw new Error(`meta.${field} must be a whole number`)
}
