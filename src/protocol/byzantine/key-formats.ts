// Reads keys as people keep them in files and variables. Unlike a secret, a key has a structure, so its surroundings
// can be repaired without changing it.
import { createPrivateKey, createPublicKey, type KeyObject } from 'node:crypto'
import { attempt } from '../../base/errors.js'

const PEM_BLOCK = /-----BEGIN ([A-Z\d ]+)-----([^-]*)-----END \1-----/g
const DER_SEQUENCE = 0x30
const ENCRYPTED = 'it is encrypted: pass createPrivateKey({ key, passphrase }), or decrypt it with `openssl pkey`'

/** What a text may be if it holds no usable key. The first match counts. */
const CAUSES: readonly (readonly [RegExp, string])[] = [
  [/^\s*$/, 'it is empty'],
  [/BEGIN ENCRYPTED|Proc-Type: 4,ENCRYPTED/, ENCRYPTED],
  [/BEGIN OPENSSH/, "it is in OpenSSH's format: convert a copy with `ssh-keygen -p -m PKCS8 -f FILE`"],
  [
    /^(ssh-\w+|ecdsa-sha2-\w+) |BEGIN SSH2/m,
    "it is in OpenSSH's format: convert it with `ssh-keygen -e -m PKCS8 -f FILE`",
  ],
  [/^PuTTY-User-Key-File/, "it is in PuTTY's format: export it as PEM"],
  [/"kty"/, "it is a JWK: pass createPrivateKey or createPublicKey({ key, format: 'jwk' })"],
  [/^\s*LS0tLS1CRUdJT/, 'it is a PEM file that was encoded as Base64: decode it'],
  [/-----BEGIN (?![\s\S]*-----END )/, 'its END line is missing, so it may be truncated'],
  [/-----BEGIN /, 'the text from its BEGIN line to its END line is damaged, or is not a key'],
  [/BEGIN .{0,20}KEY/, 'its BEGIN line is damaged: it needs five plain hyphens on each side'],
  [/-----END |^\s*M[A-Za-z\d+/=\s]{64,}$/, 'its BEGIN line is missing'],
  [/^(\$|%|\{\{).*$/, 'it looks like a variable that was not expanded'],
  [
    /^[^\p{Cc}]{1,1024}\.(key|pub|pem|der)$|^[\w.~:-]*[/\\][\w ./\\-]+$/u,
    "it looks like a path: pass the file's contents",
  ],
]

/** Returns the key, or why there is none. The cause never quotes the input. */
export function decodeKey(key: string | Uint8Array): KeyObject | string {
  const bytes = attempt(() => Buffer.from(key))
  if (bytes === undefined) return `it is ${key === undefined || key === null ? key : `of type ${typeof key}`}`
  const text = asciiOf(bytes)
  // OpenSSL reports only "unsupported" for whatever it cannot decode.
  return attempt(() => fromPem(bytes.toString())) ?? fromDer(bytes) ?? fromUntidyPem(text) ?? causeOf(text, key)
}

const fromPem = (pem: string): KeyObject => (pem.includes('PRIVATE KEY') ? createPrivateKey(pem) : createPublicKey(pem))

function fromDer(key: Buffer): KeyObject | string | undefined {
  if (key[0] !== DER_SEQUENCE) return undefined
  try {
    return createPrivateKey({ key, format: 'der', type: 'pkcs8' })
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ERR_MISSING_PASSPHRASE') return ENCRYPTED
  }
  return (
    attempt(() => createPrivateKey({ key, format: 'der', type: 'sec1' })) ??
    attempt(() => createPublicKey({ key, format: 'der', type: 'spki' }))
  )
}

/** PEM is ASCII. Dropping the rest turns UTF-16 into it, and removes byte order marks and invisible characters. */
const asciiOf = (bytes: Buffer): string =>
  bytes
    .toString('latin1')
    .replace(/[^\t\r\n -~]/g, '')
    .replace(/\\+[rn]/g, '\n')
    .replaceAll('\\/', '/')

/**
 * Reads PEM that is indented, quoted or on one line. A key in a comment does not count, and if there are several keys,
 * none is chosen.
 */
function fromUntidyPem(text: string): KeyObject | string | undefined {
  const blocks = [...text.replace(/^[ \t]*#.*/gm, '').matchAll(PEM_BLOCK)].filter(
    ([, label]) => label !== 'EC PARAMETERS',
  )
  if (blocks.length === 0) return undefined
  if (blocks.length > 1) return `it has ${blocks.length} PEM blocks: keep only the key`
  const [[, label, body]] = blocks
  const lines = body.replace(/\s/g, '').replace(/.{1,64}/g, '$&\n')
  return attempt(() => fromPem(`-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`))
}

function causeOf(text: string, key: string | Uint8Array): string {
  if (typeof key === 'string' && /^0.*\ufffd/s.test(key)) return 'it is DER that was read as text: pass the bytes'
  return CAUSES.find(([pattern]) => pattern.test(text.trim()))?.[1] ?? 'it has no PEM block, and is not valid DER'
}
