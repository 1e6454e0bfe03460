import { createHash } from 'node:crypto'
import * as fc from 'fast-check'
import { describe, expect, test } from 'vitest'
import { secretsIn } from '../../../src/protocol/seal/secrets.js'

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

test('every usual encoding of random bytes is taken as it is', { tags: 'slow' }, async () => {
  const bytes = fc.nat().map(seed => createHash('sha256').update(`${seed}`).digest())
  const property = fc.property(bytes, fc.constantFrom('hex', 'base64', 'base64url'), (bytes, encoding) => {
    const text = bytes.toString(encoding)
    expect(textsIn(`${text}\n${text}\n`)).toEqual([text, text])
  })
  await fc.assert(property, { seed: 1, numRuns: 1_000 })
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

const GENERATED = 'FQ0aYNlwT14HzMzeKfiPj0q-zASC_W_uL96ULTRmvYo'
const SHORTEST = '5f0c8a1be4d79362'

function expectRefused(given: unknown, cause: RegExp): void {
  expect(() => secretsIn(given), String(given)).toThrow(cause)
  expect(() => secretsIn(given)).not.toThrow(/FQ0aYN|5f0c8a|horse/)
}

test.each<[RegExp, string[]]>([
  [
    /looks like a path/,
    [
      '/run/secrets/TUTTI_SECRET',
      '/run/secrets/tuttiSecret',
      '/opt/MyApp/K8S/shared',
      '/Users/John Doe/secret.txt',
      '/home/jürgen/geheimnis',
      './tutti-secret.txt',
      '../../deploy/orders',
      '~/.tutti-orders-secret',
      '$HOME/.config/orders',
      '%APPDATA%\\orders\\shared',
      'C:/ProgramData/tutti/secret',
      '\\\\server\\share\\orders',
      '.\\secrets\\tutti.txt',
      'file:///run/secrets/tutti',
      'config/orders.secret',
      'secrets/production',
      'orders-production.key',
    ],
  ],
  [
    /not expanded/,
    [
      '$TUTTI_SECRET_V2',
      '$OLD_SECRET,$NEW_SECRET',
      '$tutti_group_secret',
      '$tuttiGroupSecret',
      `orders-\${GROUP_SECRET}`,
      `\${{ secrets.TUTTI }}`,
      '%TUTTI_GROUP_SECRET%',
      '$env:TUTTI_SECRET',
      '{{ vault_tutti_secret }}',
      "<%= ENV['SECRET'] %>",
      '<your-secret-here>',
      '`cat /run/secrets/tutti`',
    ],
  ],
  [/name of a variable/, ['ORDERS_TUTTI_SECRET', 'process.env.TUTTI_SECRET']],
  [/address of a secret/, ['op://prod/tutti/secret', 'arn:aws:secretsmanager:eu-west-1:1:secret:tutti']],
  [/object that was converted/, ['[object Promise]']],
  [
    /name before its value/,
    [
      `TUTTI_SECRET: ${GENERATED}`,
      `set TUTTI_SECRET=${PHRASE}`,
      `$env:TUTTI_SECRET = "${GENERATED}"`,
      `{"TUTTI_SECRET":"${GENERATED}"}`,
      `ORDERS_SECRET=${SHORTEST}`,
      `secret: "${GENERATED}"`,
    ],
  ],
  [/curly quotes/, [`“${GENERATED}”`, `TUTTI_SECRET=‘${PHRASE}’`, `„${PHRASE}“`, `\`${GENERATED}\``]],
  [/comment after its quotes/, [`TUTTI_SECRET="${PHRASE}" # orders`]],
  [
    /beside a generated secret/,
    [
      `"${GENERATED}`,
      `${GENERATED},`,
      `${GENERATED}\\n`,
      `["${GENERATED}"]`,
      `${GENERATED} ${A}`,
      `${GENERATED} // orders`,
      `ï»¿${GENERATED}`,
    ],
  ],
  [/invisible character U\+200B/, [`${GENERATED}\u200b`, `\u200b${PHRASE}`]],
  [/invisible character U\+200D/, [`${SHORTEST}\u200d`]],
  [/line 2 of the secret has the invisible character U\+00AD/, [`# orders\n${SHORTEST}\u00ad${SHORTEST}`]],
  [/unusual space U\+00A0/, [PHRASE.replace(' ', '\u00a0')]],
  [/accent that is stored apart/, ['ein Schlüssel für alle'.normalize('NFD')]],
])('a mistake is refused with its cause: %s', (cause, texts) => {
  for (const text of texts) for (const given of [text, Buffer.from(text)]) expectRefused(given, cause)
})

describe.each([GENERATED, SHORTEST, PHRASE])('a damaged file does not become a binary secret: %s', secret => {
  const latin1 = (text: string) => Buffer.from(text, 'latin1')
  const utf16 = (text: string) => Buffer.from(text, 'utf16le')

  test.each<[RegExp, Buffer]>([
    [/line 1 has bytes of another encoding/, latin1(`# clé de décembre\r\n${secret}\r\n`)],
    [/line 2 has bytes of another encoding/, latin1(`${secret}\n# ${'\xea\xeb\xfe\xf7 '.repeat(12)}\n`)],
    [/line 1 has a NUL/, latin1(`${secret}\0`)],
    [/line 2 has a NUL/, latin1(`${secret}\n`.padEnd(4_096, '\0'))],
    [/line 2 has a Ctrl-Z/, latin1(`${secret}\r\n\x1a`)],
    [/line 1 has the control character U\+001B/, latin1(`\x1b[200~${secret}`)],
    [/line 1 has a NUL/, utf16(`\ufeff${secret}\0`)],
    [/UTF-16/, utf16(secret)],
    [/UTF-16/, utf16(`\ufeff${secret}\r\n`).swap16()],
    [/UTF-16/, Buffer.concat([latin1(`${secret}\n`), utf16(`${A}\r\n`)])],
  ])('%s', (cause, bytes) => expectRefused(bytes, cause))

  test('nor another secret when it is read as text', () => {
    expectRefused(`${secret}\0`, /NUL/)
    expectRefused(utf16(`\ufeff${secret}`).toString(), /another encoding/)
    expect(textsIn(latin1(`# clé\n${secret}`).toString())).toEqual([secret])
  })
})

test.each([
  'correct horse battery staple',
  'correct-horse-battery-staple-and-a-few-more',
  'the-orders-group-in-production-2026 (second try)',
  'correct/horse/battery/staple',
  'correct.horse.battery.staple',
  'CORRECT_HORSE_BATTERY_STAPLE',
  'the secret: nobody knows the key',
  'either/or, and 50% of $100 = {a lot}',
  '%Gcs4ZxzPLNMfGP3Qrm%',
  '`(xP>qds12B:l+/IjU@`',
  '/QhY(A50eEg@6ma1uJUv',
  '$uperSecretPassw0rd!',
  'it’s “quoted” in the middle',
  'ein Schlüssel für alle',
  'これは\u3000秘密の合言葉です',
  'می\u200cخواهم وارد شوم',
  'family 👨\u200d👩\u200d👧 and ❤\ufe0f',
  'k#9v!x$2m(q-7z@w^4e&r*8t_y+1u=i)o%3p',
  `base64:${GENERATED}`,
  `${GENERATED}!`,
])('a passphrase is taken as it is: %s', phrase => {
  for (const given of [phrase, Buffer.from(`${phrase}\n`)]) expect(textsIn(given)).toEqual([phrase])
})

test('random bytes of any length are taken as they are', { tags: 'slow' }, () => {
  for (const [outputLength, count] of [
    [16, 1_000],
    [32, 1_000],
    [1_024, 100],
    [65_536, 3],
  ]) {
    for (let seed = 0; seed < count; seed++) {
      const bytes = createHash('shake128', { outputLength }).update(`${seed}`).digest()
      expect(secretsIn(bytes)[0]).toBe(bytes)
    }
  }
})
