import { generateKeyPairSync } from 'node:crypto'

/** The option `byzantine` of one member, as text that can be passed to a process. */
export interface MemberKeys {
  readonly key: string
  readonly members: Readonly<Record<string, string>>
}

/** New keys for the members with these names, in their order. */
export function keysOf(names: readonly string[]): MemberKeys[] {
  const pairs = names.map(() =>
    generateKeyPairSync('ec', {
      namedCurve: 'P-256',
      privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
      publicKeyEncoding: { type: 'spki', format: 'pem' },
    }),
  )
  const members = Object.fromEntries(pairs.map(({ publicKey }, i) => [names[i], publicKey]))
  return pairs.map(({ privateKey: key }) => ({ key, members }))
}
