import { optionError } from '../base/errors.js'
import type { MemberMeta } from '../base/types.js'
import { isPlain } from '../base/unknown-options.js'
import { META_BYTES_MAX } from '../wire/limits.js'
import { decodeMeta, encodeMeta, metaBytes } from '../wire/meta.js'

/**
 * Returns a frozen copy of the option `meta`, as the other members will have it.
 * @throws TuttiError if JSON would change it, or it is too large
 */
export function checkMeta(meta: unknown): MemberMeta | undefined {
  if (meta === undefined) return undefined
  if (!isPlain(meta)) throw optionError('meta must be a plain object, such as { port: 3000 }')
  checkJson(meta, 'meta', [])
  const bytes = metaBytes(meta)
  if (bytes > META_BYTES_MAX)
    throw optionError(
      `meta has ${bytes} bytes as JSON, and the limit is ${META_BYTES_MAX}: keep larger data in a shared map`,
    )
  return decodeMeta(encodeMeta(meta))
}

/** @param parents  the objects and arrays that contain `value` */
function checkJson(value: unknown, path: string, parents: readonly unknown[]): void {
  if (value === null || typeof value === 'string' || typeof value === 'boolean' || Number.isFinite(value)) return
  if (parents.includes(value)) throw optionError(`${path} contains itself`)
  if (parents.length > META_BYTES_MAX) throw optionError(`meta has more than ${META_BYTES_MAX} bytes as JSON`)
  const inside = [...parents, value]
  if (Array.isArray(value)) for (const [i, item] of value.entries()) checkJson(item, `${path}[${i}]`, inside)
  else if (isPlain(value)) {
    for (const [key, field] of Object.entries(value))
      if (field !== undefined) checkJson(field, `${path}.${key}`, inside)
  } else throw optionError(`${path} must be a string, a finite number, a boolean, null, an array or a plain object`)
}
