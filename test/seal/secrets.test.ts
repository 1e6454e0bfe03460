import { createHash } from 'node:crypto'
import fc from 'fast-check'
import { expect, test } from 'vitest'
import { secretsIn } from '../../src/seal/secrets.js'

const [A, B] = ['x1VJq0-7Zk_Rw9uTn3LbYc2', '/9fGh+2KpQz7/Lm4XwB1sA==']
const PHRASE = 'correct horse, battery #staple'
const textsIn = (given: unknown) => secretsIn(given).map(bytes => Buffer.from(bytes).toString())

test.each<[string, string[]]>([
  [`${A}\n`, [A]],
  [`\ufeff ${A}\r\n\r\n`, [A]],
  [`# production secret, rotated in März\n${A}\n`, [A]],
  [`${B} # next\r${A}\n  # ${A}`, [B, A]],
  [`"${A}"`, [A]],
  [`export TUTTI_SECRET='${A},${B}' # both`, [A, B]],
  [`${A}, ${B}`, [A, B]],
  [`${PHRASE}\n`, [PHRASE]],
])('a text means the same as a string and in any file: %j', (text, secrets) => {
  for (const given of [text, Buffer.from(text), Buffer.from(`\ufeff${text}`, 'utf16le')])
    expect(textsIn(given)).toEqual(secrets)
})

test('the secrets of several sources keep their order', () => {
  expect(textsIn([PHRASE, Buffer.from(`${B}\n${A}`)])).toEqual([PHRASE, B, A])
})

test('binary bytes count exactly', () => {
  const bytes = Buffer.concat([Buffer.from('#\n\0'), createHash('sha256').digest(), Buffer.from('\n')])
  expect(secretsIn(bytes)).toEqual([bytes])
})

test('every usual encoding of random bytes is taken as it is', () => {
  const bytes = fc.nat().map(seed => createHash('sha256').update(`${seed}`).digest())
  const property = fc.property(bytes, fc.constantFrom('hex', 'base64', 'base64url'), (bytes, encoding) => {
    const text = bytes.toString(encoding)
    expect(textsIn(`${text}\n${text}\n`)).toEqual([text, text])
  })
  fc.assert(property, { seed: 1, numRuns: 1_000 })
})

test.each<[unknown, RegExp]>([
  ['# production secret, rotated 2026\n', /only a comment/],
  [`// production secret, rotated 2026\n${A}`, /line 1 /],
  [`TUTTI_SECRET=${A}\n\nNODE_ENVIRONMENT=production`, /line 3 /],
  [`-----BEGIN PRIVATE KEY-----\n${A}\n-----END PRIVATE KEY-----`, /line 1 /],
  ['/run/secrets/tutti_secret', /path/],
  ['~/Library/Keys/tutti.txt', /path/],
  ['C:\\ProgramData\\tutti\\secret', /path/],
  ['TUTTI_SECRET=$(cat /run/secrets/tutti)', /not expanded/],
  ['"$PRODUCTION_SECRET"', /not expanded/],
  ['TUTTI_SECRET=', /16 random bytes/],
  [new Uint8Array(32), /16 random bytes/],
  [A.repeat(3_000), /longer than/],
])('guessable text does not become a secret: %#', (given, problem) => {
  expect(() => secretsIn(given)).toThrow(problem)
  expect(() => secretsIn(given)).not.toThrow(A)
})
