// `createCipheriv` spends most of its time on the objects that it creates for each packet. This cipher calls the
// OpenSSL inside Node.js directly, and reuses two contexts.

import { endianness } from 'node:os'
import { invariant } from '../../base/errors.js'
import type { CipherPort } from '../../base/ports.js'
import { portableCipher } from '../../protocol/seal/cipher.js'
import { HEADER_BYTES } from '../../wire/header.js'
import { SEAL_BYTES, TAG_BYTES } from '../../wire/sealed.js'
import { type Koffi, loadKoffi } from '../process/koffi.js'

const OCTET_STRING = 5
/** The offset of the key's text, after two OSSL_PARAM entries of five words each. */
const NAME_AT = 80

type Call = (...args: number[]) => number

/** One context of OpenSSL, which exists from the first `run` until `release`. */
interface Direction {
  readonly run: CipherPort['open']
  release(): void
}

let loading: Promise<CipherPort> | undefined

/** The native cipher if it is available and agrees with the portable one, else the portable one. */
export function loadCipher(): Promise<CipherPort> {
  loading ??= load()
  return loading
}

async function load(): Promise<CipherPort> {
  if (process.platform !== 'linux') return portableCipher
  let cipher: CipherPort | undefined
  try {
    cipher = nativeCipher(await loadKoffi())
    return agrees(cipher) ? cipher : portableCipher
  } catch {
    // koffi is unavailable, this build of Node.js does not export OpenSSL 3, or the CPU is big-endian.
    return portableCipher
  } finally {
    cipher?.release?.()
  }
}

/** Whether a cipher encrypts like the portable one, decrypts the result, and rejects a wrong tag. */
export function agrees(cipher: CipherPort): boolean {
  return [1, 32, 1_353].every(length => {
    const [key, plain, sealed] = [16, length, length + SEAL_BYTES].map(
      n => new Uint8Array(portableCipher.randomBytes(n)),
    )
    const expected = sealed.slice()
    const opened = new Uint8Array(length)
    portableCipher.seal(key, plain, 0, length, expected, 0)
    cipher.seal(key, plain, 0, length, sealed, 0)
    if (Buffer.compare(sealed, expected) !== 0) return false
    if (!cipher.open(key, opened, 0, length, sealed, 0) || Buffer.compare(opened, plain) !== 0) return false
    sealed[sealed.length - 1] ^= 1
    return !cipher.open(key, opened, 0, length, sealed, 0)
  })
}

/** The address of the array that was used last. It keeps that array alive, and looks the address up once per train. */
class Pin {
  bytes: Uint8Array | undefined
  readonly #koffi: Koffi
  #address = 0

  constructor(koffi: Koffi) {
    this.#koffi = koffi
  }

  at(bytes: Uint8Array, at: number, length: number): number {
    invariant(at >= 0 && length > 0 && at + length <= bytes.length, 'native code stays within an array')
    if (bytes !== this.bytes) {
      // Reading `buffer` takes a small array off V8's heap, where the collector would move it.
      this.#address = Number(this.#koffi.address(bytes.buffer)) + bytes.byteOffset
      this.bytes = bytes
    }
    return this.#address + at
  }
}

/**
 * An OSSL_PARAM list through which OpenSSL reads or writes the tag. `EVP_CIPHER_CTX_ctrl` would build one per packet.
 */
class TagParameter {
  /** Key, type, data, size and returned size; an entry of zeros that ends the list; the key's text. */
  readonly #words = new DataView(new ArrayBuffer(NAME_AT + 4))
  readonly #wordBytes: number
  readonly #address: number

  constructor(koffi: Koffi) {
    invariant(endianness() === 'LE', 'OSSL_PARAM has the expected layout')
    this.#wordBytes = koffi.sizeof('void *')
    this.#address = Number(koffi.address(this.#words.buffer))
    Buffer.from(this.#words.buffer).write('tag', NAME_AT)
    this.#set(0, this.#address + NAME_AT)
    this.#set(1, OCTET_STRING)
    this.#set(3, TAG_BYTES)
  }

  /** Returns the address of the list, which now points to the tag at `address`. */
  at(address: number): number {
    this.#set(2, address)
    return this.#address
  }

  #set(word: number, value: number): void {
    this.#words.setUint32(this.#wordBytes * word, value, true)
    if (this.#wordBytes === 8) this.#words.setUint32(8 * word + 4, value / 2 ** 32, true)
  }
}

function nativeCipher(koffi: Koffi): CipherPort {
  const lib = koffi.load(null)
  const create: Call = lib.func('uintptr_t EVP_CIPHER_CTX_new()')
  const aes: Call = lib.func('uintptr_t EVP_aes_128_gcm()')
  const update: Call = lib.func('int EVP_Cipher(uintptr_t, uintptr_t, uintptr_t, unsigned int)')
  const getParameters: Call = lib.func('int EVP_CIPHER_CTX_get_params(uintptr_t, uintptr_t)')
  const free: Call = lib.func('void EVP_CIPHER_CTX_free(uintptr_t)')
  const clearErrors: Call = lib.func('void ERR_clear_error()')
  const tag = new TagParameter(koffi)

  /**
   * Node.js shares this thread's queue of errors. It would mistake an error that is left there for the failure of a TLS
   * connection.
   */
  const checked = (isDone: boolean): boolean => {
    if (!isDone) clearErrors()
    return isDone
  }

  const direction = (verb: 'Encrypt' | 'Decrypt'): Direction => {
    const init: Call = lib.func(`int EVP_${verb}Init_ex2(uintptr_t, uintptr_t, uintptr_t, uintptr_t, uintptr_t)`)
    const final: Call = lib.func(`int EVP_${verb}Final_ex(uintptr_t, uintptr_t, uintptr_t)`)
    const encrypts = verb === 'Encrypt'
    const pins = Array.from({ length: 4 }, () => new Pin(koffi))
    const [keyPin, plainPin, sealedPin, countPin] = pins
    const countBytes = new Uint8Array(4)
    let context = 0
    return {
      run(key, plain, plainAt, length, sealed, at) {
        if (context === 0) {
          context = create()
          invariant(checked(context !== 0 && init(context, aes(), 0, 0, 0) === 1), 'OpenSSL has AES-128-GCM')
        }
        const header = sealedPin.at(sealed, at, length + SEAL_BYTES)
        const body = header + HEADER_BYTES
        const text = plainPin.at(plain, plainAt, length)
        const count = countPin.at(countBytes, 0, 4)
        const newKey = key === keyPin.bytes ? 0 : keyPin.at(key, 0, 16)
        const parameters = tag.at(body + length)
        invariant(
          checked(init(context, 0, newKey, header, encrypts ? 0 : parameters) === 1),
          'OpenSSL takes the key and the nonce',
        )
        return checked(
          encrypts
            ? update(context, body, text, length) === length &&
                final(context, body, count) === 1 &&
                getParameters(context, parameters) === 1
            : update(context, text, body, length) === length && final(context, text, count) === 1,
        )
      },
      release() {
        free(context)
        context = 0
        for (const pin of pins) pin.bytes = undefined
      },
    }
  }

  const [encrypt, decrypt] = [direction('Encrypt'), direction('Decrypt')]
  return {
    randomBytes: portableCipher.randomBytes,
    seal: (key, plain, plainAt, length, sealed, at) =>
      invariant(encrypt.run(key, plain, plainAt, length, sealed, at), 'OpenSSL seals a packet'),
    open: decrypt.run,
    release() {
      encrypt.release()
      decrypt.release()
    },
  }
}
