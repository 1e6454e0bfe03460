import { type KeyObject, sign, verify } from 'node:crypto'
import type { SignaturePort } from '../../base/ports.js'
import type { FaultProof } from '../../base/types.js'
import { contradict } from '../../protocol/byzantine/equivocation.js'
import {
  checkFingerprints,
  coordinatesOf,
  fingerprintOf,
  type Key,
  keyAt,
  parseKey,
} from '../../protocol/byzantine/keys.js'

const dsaEncoding = 'ieee-p1363'

const isSigned = (key: KeyObject, text: string, signature: Uint8Array): boolean =>
  verify('sha256', Buffer.from(text), { key, dsaEncoding }, signature)

/** ECDSA with P-256 and SHA-256. @throws TuttiError if a key is invalid, or `key` is not that of `name` */
export function openSignatures(name: string, key: Key, members: Readonly<Record<string, Key>>): SignaturePort {
  const own = parseKey('byzantine.key', key, 'private')
  const port = portOf(own, parseMembers('byzantine.members', members))
  checkFingerprints(name, fingerprintOf(own), port.fingerprints)
  return port
}

/**
 * Checks the signatures of these members. It has no private key, so the signatures that it creates are empty.
 * @throws TuttiError if a key is invalid
 */
export function openVerifier(option: string, members: Readonly<Record<string, Key>>): SignaturePort {
  return portOf(undefined, parseMembers(option, members))
}

const parseMembers = (option: string, members: Readonly<Record<string, Key>>): Map<string, KeyObject> =>
  new Map(Object.entries(members).map(([name, key]) => [name, parseKey(`${option}.${name}`, key, 'public')]))

export const signWith = (key: KeyObject, text: string): Uint8Array =>
  sign('sha256', Buffer.from(text), { key, dsaEncoding })

function portOf(own: KeyObject | undefined, keys: ReadonlyMap<string, KeyObject>): SignaturePort {
  return {
    fingerprints: mapValues(keys, fingerprintOf),
    sign: text => (own === undefined ? new Uint8Array() : signWith(own, text)),
    verify: (member, text, signature) => isSigned(keys.get(member)!, text, signature),
    publicKeys: {
      encoded: mapValues(keys, coordinatesOf),
      encode: (option, key) => coordinatesOf(parseKey(option, key as Key, 'public')),
      open: encoded => portOf(own, mapValues(encoded, keyAt)),
    },
  }
}

const mapValues = <A, B>(map: ReadonlyMap<string, A>, convert: (value: A) => B): Map<string, B> =>
  new Map([...map].map(([name, value]) => [name, convert(value)]))

/**
 * Whether the proof of a 'faulty' event shows that the owner of `publicKey` has contradicted itself. It needs no group,
 * and returns false for anything that is not such a proof.
 * @throws TuttiError if the key is invalid
 */
export function verifyProof(proof: FaultProof, publicKey: Key): boolean {
  const key = parseKey('publicKey', publicKey, 'public')
  const statements = proof?.statements
  return (
    Array.isArray(statements) &&
    statements.length === 2 &&
    statements.every(each => typeof each?.text === 'string' && typeof each.signature === 'string') &&
    contradict(statements[0].text, statements[1].text) &&
    statements.every(({ text, signature }) => isSigned(key, text, Buffer.from(signature, 'base64')))
  )
}
