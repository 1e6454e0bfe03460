import * as fc from 'fast-check'
import { expect, test } from 'vitest'
import { agrees, loadCipher } from '../../../src/node/crypto/native-cipher.js'
import { portableCipher } from '../../../src/protocol/seal/cipher.js'
import { GroupSecret } from '../../../src/protocol/seal/keyring.js'
import { ReplayWindow } from '../../../src/protocol/seal/replay-window.js'
import { SealSession } from '../../../src/protocol/seal/session.js'
import { fromHex, toHex } from '../../../src/wire/bytes.js'
import { PACKET, sealedTagOf } from '../../../src/wire/sealed.js'
import vectors from './vectors.json' with { type: 'json' }

const native = await loadCipher()
const secretOf = (text: string) => new GroupSecret(vectors.group, Buffer.from(text))

test.runIf(process.platform === 'linux')('the native cipher is in use', () => {
  expect(native.seal).not.toBe(portableCipher.seal)
})

test.runIf(process.platform === 'linux')('a wrong tag leaves no error in the queue that Node.js shares', async () => {
  const lib = (await import('koffi')).default.load(null)
  // Only some versions of OpenSSL queue an error for a wrong tag. All do for an unknown cipher.
  lib.func('uintptr_t EVP_CIPHER_fetch(uintptr_t, const char *, uintptr_t)')(0, 'unknown', 0)
  const queued = lib.func('unsigned long ERR_peek_error()')
  expect(queued()).not.toBe(0)
  expect(native.open(new Uint8Array(16), new Uint8Array(1), 0, 1, new Uint8Array(49), 0)).toBe(false)
  expect(queued()).toBe(0)
})

test('the cipher keeps working with the same key after another group has released it', () => {
  const [key, plain] = [new Uint8Array(16).fill(7), Uint8Array.of(1)]
  const [expected, sealed] = [new Uint8Array(49), new Uint8Array(49)]
  portableCipher.seal(key, plain, 0, 1, expected, 0)
  for (let round = 0; round < 2; round++) {
    native.seal(key, plain, 0, 1, sealed, 0)
    expect([sealed, native.open(key, new Uint8Array(1), 0, 1, sealed, 0)]).toEqual([expected, true])
    native.release?.()
    native.release?.()
  }
})

test('a cipher that differs from the reference is not used', () => {
  const credulous: typeof native.open = (...args) => native.open(...args) || true
  expect([native, { ...native, seal() {} }, { ...native, open: credulous }].map(agrees)).toEqual([true, false, false])
})

// The vectors were computed with `hkdfSync` and WebCrypto.
test.each(Object.entries({ portable: portableCipher, native }))('the %s cipher matches the vectors', (_, cipher) => {
  const fixed = { ...cipher, randomBytes: () => fromHex(vectors.session) }
  const session = new SealSession(fixed, sealedTagOf(vectors.group), secretOf(vectors.secret))
  for (const { plain, sealed } of vectors.packets) {
    const length = plain.length / 2
    const [packet, opened] = [new Uint8Array(sealed.length / 2), new Uint8Array(length)]
    session.seal(PACKET, fromHex(`ff${plain}`), 1, length, packet, 0)
    expect(toHex(packet)).toBe(sealed)
    expect(cipher.open(fromHex(vectors.key), opened, 0, length, fromHex(`ffff${sealed}`).subarray(1), 1)).toBe(true)
    expect(toHex(opened)).toBe(plain)
  }
})

test('no key and nonce repeat across restarts, rotations and exhausted epochs', { tags: 'slow' }, async () => {
  const used: string[] = []
  const cipher: typeof native = {
    ...native,
    seal: (key, _plain, _at, _length, sealed) => void used.push(toHex(key) + toHex(sealed.subarray(0, 12))),
  }
  const start = () => new SealSession(cipher, 1, secretOf('a'), 4)
  const steps = fc.array(fc.constantFrom('restart', 'a', 'b', 'send', 'send', 'send'), { minLength: 30 })
  const property = fc.property(steps, steps => {
    let session = start()
    for (const step of steps) {
      if (step === 'restart') session = start()
      else if (step !== 'send') session.rekey(secretOf(step))
      session.seal(PACKET, new Uint8Array(1), 0, 1, new Uint8Array(49), 0)
    }
    expect(new Set(used).size).toBe(used.length)
    expect(used.every(pair => Number.parseInt(pair.slice(-8), 16) < 4)).toBe(true)
  })
  await fc.assert(property, { seed: 1, numRuns: 30 })
})

test('the replay window accepts each recent counter exactly once', async () => {
  const counters = fc.array(
    fc.tuple(fc.nat(6), fc.nat(3)).map(([far, near]) => far * 4_096 + near * 31),
    { minLength: 40 },
  )
  const property = fc.property(counters, counters => {
    const window = new ReplayWindow(0)
    const seen = new Set<number>()
    for (const counter of counters) {
      const isRecent = (Math.max(0, ...seen) >> 5) - (counter >> 5) < 256
      if (window.isFresh(counter) !== (isRecent && !seen.has(counter))) return false
      if (window.isFresh(counter)) window.add(counter)
      seen.add(counter)
    }
    return true
  })
  await fc.assert(property, { seed: 1 })
})
