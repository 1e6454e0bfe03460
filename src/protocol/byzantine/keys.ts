import { createPublicKey, KeyObject } from 'node:crypto'
import { optionError, TuttiError } from '../../base/errors.js'
import { decodeKey } from './key-formats.js'
import { digestOf } from './roster.js'

/** A P-256 key: PEM text, the bytes of a PEM or DER file, or a `KeyObject`. */
export type Key = string | Uint8Array | KeyObject

/** @param option  names the key in errors, which never contain the key itself */
export function parseKey(option: string, key: Key, type: 'private' | 'public'): KeyObject {
  const expected = `${option} must be a ${type} P-256 key, as PEM or KeyObject (\`tutti key\` creates a pair)`
  const parsed = key instanceof KeyObject ? key : decodeKey(key)
  if (typeof parsed === 'string') throw optionError(`${expected}, but ${parsed}`)
  const kind = parsed.asymmetricKeyDetails?.namedCurve ?? parsed.asymmetricKeyType ?? 'symmetric'
  if (parsed.type === type && kind === 'prime256v1') return parsed
  throw optionError(`${expected}, but it is a ${parsed.type} ${kind} key`)
}

/** The JWK thumbprint (RFC 7638) in hexadecimal. Both keys of a pair have the same one. */
export function fingerprintOf(key: KeyObject): string {
  const { crv, kty, x, y } = key.export({ format: 'jwk' })
  return digestOf(JSON.stringify({ crv, kty, x, y }))
}

/** The coordinates of the public key. Both keys of a pair have the same ones. */
export function coordinatesOf(key: KeyObject): Uint8Array {
  const { x, y } = key.export({ format: 'jwk' })
  return Buffer.concat([x!, y!].map(each => Buffer.from(each, 'base64url')))
}

/** @throws TuttiError if the coordinates are not those of a P-256 key */
export function keyAt(coordinates: Uint8Array): KeyObject {
  const [x, y] = [coordinates.subarray(0, 32), coordinates.subarray(32)].map(each =>
    Buffer.from(each).toString('base64url'),
  )
  try {
    return createPublicKey({ key: { kty: 'EC', crv: 'P-256', x, y }, format: 'jwk' })
  } catch (cause) {
    throw new TuttiError('ERR_TUTTI_OPTION', 'a key of the new members is not a P-256 key', { cause })
  }
}

/** @throws TuttiError unless `own` is the fingerprint of `name`, and no two members share a key */
export function checkFingerprints(name: string, own: string, fingerprints: ReadonlyMap<string, string>): void {
  const owners = new Map<string, string>()
  for (const [member, fingerprint] of fingerprints) {
    const other = owners.get(fingerprint)
    if (other !== undefined) throw optionError(`${other} and ${member} have the same key in byzantine.members`)
    owners.set(fingerprint, member)
  }
  const owner = owners.get(own)
  if (owner === name) return
  const actual = owner === undefined ? 'no key in byzantine.members' : `the public key of ${owner}`
  throw optionError(`byzantine.key must be the private key of ${name}, but matches ${actual}`)
}
