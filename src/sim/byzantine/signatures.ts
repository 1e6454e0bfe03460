import type { SignaturePort } from '../../base/ports.js'
import { checkFingerprints, fingerprintOf, type Key, parseKey } from '../../protocol/byzantine/keys.js'
import { digestOf } from '../../protocol/byzantine/roster.js'
import type { ByzantineOptions } from '../../runtime/byzantine-options.js'

/** A signature is 64 hexadecimal digits, used as its 64 bytes. */
const signatureOf = (fingerprint: string, text: string): Buffer =>
  Buffer.from(digestOf(`${fingerprint} ${text}`), 'latin1')

/**
 * Simulated signatures. Real ECDSA is slow, and it is randomised, so equal seeds would not give equal runs. A port
 * signs only with the key that it was opened with. Real keys work, and any text that is not PEM stands for both keys of
 * a pair.
 */
export class SimSignatures {
  /** Keys are numbered as they appear, so a test may generate new ones for each run. */
  readonly #numbers = new Map<string, string>()

  open(name: string, { key, members }: ByzantineOptions): SignaturePort {
    const fingerprints = new Map<string, string>()
    for (const [member, each] of Object.entries(members))
      fingerprints.set(member, this.#number(`byzantine.members.${member}`, each, 'public'))
    const own = this.#number('byzantine.key', key, 'private')
    checkFingerprints(name, own, fingerprints)
    return this.#port(own, fingerprints)
  }

  #port(own: string, fingerprints: ReadonlyMap<string, string>): SignaturePort {
    return {
      fingerprints,
      sign: text => signatureOf(own, text),
      verify: (member, text, signature) => signatureOf(fingerprints.get(member)!, text).equals(signature),
      publicKeys: {
        encoded: new Map([...fingerprints].map(([member, number]) => [member, Buffer.from(number)])),
        encode: (option, key) => Buffer.from(this.#number(option, key as Key, 'public')),
        open: keys => this.#port(own, new Map([...keys].map(([member, key]) => [member, Buffer.from(key).toString()]))),
      },
    }
  }

  #number(option: string, key: Key, type: 'private' | 'public'): string {
    const id = typeof key === 'string' && !key.includes('-----BEGIN') ? key : fingerprintOf(parseKey(option, key, type))
    if (!this.#numbers.has(id)) this.#numbers.set(id, String(this.#numbers.size))
    return this.#numbers.get(id)!
  }
}
