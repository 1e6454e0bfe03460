import { generateKeyPairSync, type KeyObject } from 'node:crypto'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { describe, expect, onTestFinished, test } from 'vitest'
import { readPublicKeys, writeKeyPairs } from '../../../src/cli/key-files.js'
import { type Key, parseKey } from '../../../src/protocol/byzantine/keys.js'

const [pair, other] = [0, 1].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }))
const pemOf = (key: KeyObject, type: 'pkcs8' | 'sec1' | 'spki') => key.export({ format: 'pem', type }) as string
const escaped = (pem: string) => pem.replaceAll('\n', '\\n')

describe.each([
  ['pkcs8', 'private'],
  ['sec1', 'private'],
  ['spki', 'public'],
] as const)('a key in %s', (format, type) => {
  const key = pair[`${type}Key`]
  const pem = pemOf(key, format)
  const former = escaped(pemOf(other[`${type}Key`], format))

  test.each<[string, Key]>([
    ['with a byte order mark and CRLF', `\ufeff${pem.replaceAll('\n', '\r\n')}`],
    ['in UTF-16', Buffer.from(`\ufeff${pem}`, 'utf16le')],
    ['in big-endian UTF-16 without a mark', Buffer.from(pem, 'utf16le').swap16()],
    ['in UTF-16 that was read as UTF-8', Buffer.from(`\ufeff${pem}`, 'utf16le').toString()],
    ['with escapes', `KEY="${escaped(pem)}"`],
    ['indented', pem.replace(/^/gm, '    ')],
    ['on one line', pem.replaceAll('\n', ' ')],
    ['with invisible characters', pem.replaceAll('\n', '\u200b\n')],
    ['after a former key in a comment', `# ${former}\n${escaped(pem)}`],
    ['as DER', key.export({ format: 'der', type: format })],
  ])('is read %s', (_, given) => expect(parseKey('key', given, type).equals(key)).toBe(true))

  test('is not chosen among several', () => {
    expect(() => parseKey('key', former + escaped(pem), type)).toThrow('2 PEM blocks')
  })
})

const pem = pemOf(pair.privateKey, 'pkcs8')
const encryption = { cipher: 'aes-128-cbc', passphrase: 'x' }

test.each<[string, unknown]>([
  ['is encrypted', pair.privateKey.export({ format: 'pem', type: 'pkcs8', ...encryption })],
  ['is encrypted', pair.privateKey.export({ format: 'pem', type: 'sec1', ...encryption })],
  ['is encrypted', pair.privateKey.export({ format: 'der', type: 'pkcs8', ...encryption })],
  ['is a public', pair.publicKey.export({ format: 'der', type: 'spki' })],
  ['read as text', pair.privateKey.export({ format: 'der', type: 'pkcs8' }).toString()],
  ['not valid DER', pair.privateKey.export({ format: 'der', type: 'pkcs8' }).subarray(0, 5)],
  ['ssh-keygen -p', pem.replaceAll('PRIVATE', 'OPENSSH PRIVATE')],
  ['ssh-keygen -e', 'ecdsa-sha2-nistp256 AAAAE2VjZHNh east@host'],
  ['is a JWK', JSON.stringify(pair.privateKey.export({ format: 'jwk' }))],
  ['encoded as Base64', btoa(pem)],
  ['END line is missing', pem.slice(0, 100)],
  ['BEGIN line is missing', pem.split('\n').slice(1, -2).join('')],
  ['five plain hyphens', pem.replaceAll('-----', '—–')],
  ['is damaged', pem.replace(/\n.*/, '')],
  ['looks like a path', 'keys/east.key'],
  ['not expanded', '$EAST_KEY'],
  ['is empty', Buffer.from('\n')],
  ['is undefined', undefined],
])('a refusal names its cause, and not the key: %s', (cause, given) => {
  const parse = () => parseKey('key', given as Key, 'private')
  expect(parse).toThrow(cause)
  expect(parse).not.toThrow(/[A-Za-z\d+/]{24}/)
})

test('a directory of keys may hold DER, and the companion files of macOS and Emacs', () => {
  const dir = mkdtempSync(`${tmpdir()}/tutti-keys-`)
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeKeyPairs(dir, ['east'])
  const der = pair.publicKey.export({ format: 'der', type: 'spki' })
  writeFileSync(`${dir}/west.pub`, der)
  for (const name of ['._east.pub', '.#east.pub']) writeFileSync(`${dir}/${name}`, Uint8Array.of(0, 5, 22, 7))
  expect(readPublicKeys('--members', dir)).toEqual({ east: readFileSync(`${dir}/east.pub`), west: der })
  expect(() => writeKeyPairs(dir, ['._north'])).toThrow('such files are ignored')
})
