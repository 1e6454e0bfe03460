import type { MemberMeta } from '../base/members.js'
import { META_BYTES_MAX } from './limits.js'

const utf8 = new TextEncoder()

/** Metadata travels as JSON, which members in any language can read. */
export const encodeMeta = (meta: MemberMeta | undefined): string | undefined => meta && JSON.stringify(meta)

export const metaBytes = (meta: MemberMeta | undefined): number => (meta ? utf8.encode(encodeMeta(meta)).length : 0)

/** The size of the metadata of all these members. */
export const totalMetaBytes = (members: readonly { readonly meta?: MemberMeta | undefined }[]): number =>
  members.reduce((bytes, { meta }) => bytes + metaBytes(meta), 0)

/** Returns a deeply frozen object; undefined if there is none, or if the text is malformed. */
export function decodeMeta(text: string | null | undefined): MemberMeta | undefined {
  if (!text?.startsWith('{') || text.length > META_BYTES_MAX) return undefined
  let meta: MemberMeta
  try {
    meta = JSON.parse(text, (_, value) => Object.freeze(value))
  } catch {
    return undefined
  }
  // Members encode the metadata again when they pass a view on. A number such as 1e20 would grow then, and 1e999 become
  // null.
  return encodeMeta(meta) === text && metaBytes(meta) <= META_BYTES_MAX ? meta : undefined
}

/** Returns the member with that metadata. Without any metadata, the result lacks the property. */
export function withMeta<T extends { readonly meta?: MemberMeta }>(member: T, meta: MemberMeta | undefined): T {
  if (member.meta === meta) return member
  const { meta: _, ...rest } = member
  return (meta === undefined ? rest : { ...rest, meta }) as T
}
