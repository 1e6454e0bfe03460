import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import type { CipherPort } from '../../base/ports.js'
import { HEADER_BYTES } from '../../wire/header.js'
import { NONCE_BYTES, TAG_BYTES } from '../../wire/sealed.js'

const OPTIONS = { authTagLength: TAG_BYTES }

/** The reference cipher, which works wherever Node.js runs. */
export const portableCipher: CipherPort = {
  randomBytes,

  seal(key, plain, plainAt, length, sealed, at) {
    const cipher = createCipheriv('aes-128-gcm', key, sealed.subarray(at, at + NONCE_BYTES), OPTIONS)
    sealed.set(cipher.update(plain.subarray(plainAt, plainAt + length)), at + HEADER_BYTES)
    cipher.final()
    sealed.set(cipher.getAuthTag(), at + HEADER_BYTES + length)
  },

  open(key, plain, plainAt, length, sealed, at) {
    const tagAt = at + HEADER_BYTES + length
    const decipher = createDecipheriv('aes-128-gcm', key, sealed.subarray(at, at + NONCE_BYTES), OPTIONS)
    decipher.setAuthTag(sealed.subarray(tagAt, tagAt + TAG_BYTES))
    plain.set(decipher.update(sealed.subarray(at + HEADER_BYTES, tagAt)), plainAt)
    try {
      decipher.final()
      return true
    } catch {
      return false // the tag is wrong
    }
  },
}
