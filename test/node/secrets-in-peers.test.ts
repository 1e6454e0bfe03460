// The options are checked before any socket opens or any name is looked up.
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import type { JoinOptions } from '../../src/runtime/join-options.js'
import { checkOptions } from '../../src/runtime/options.js'

const GENERATED = 'q3Zk8Xw1-Lr5TnB7_yHd2VcJ9mPa4GfE6sUo0iNbKxA'
const HEX = '5e1f09c7a1b2d3e4f5061728394a5b6c'
const PHRASE = 'correct horse battery staple'

/** The hosts that the port would look up. */
async function hostsOf(options: JoinOptions): Promise<string[]> {
  const { peers } = checkOptions('shop', options)
  const endpoints = typeof peers === 'function' ? await peers(new AbortController().signal) : peers!
  return endpoints.map(({ address }) => address)
}

/** The list as it is, and as the result of a function. */
async function expectRefusal(peers: unknown, hidden: string, secret?: string): Promise<void> {
  for (const form of [peers, () => peers]) {
    const error = await hostsOf({ peers: form as never, secret }).catch(error => error)
    expect(error.code).toBe('ERR_TUTTI_OPTION')
    expect(inspect(error)).not.toContain(hidden)
  }
}

test.each([
  ['nats://app:hunter2@host:4222', 'hunter2'],
  ['redis://:hunter2,more@host', 'hunter2'],
  ['host, app:hunter2', 'hunter2'],
  ['hunter2@host', 'hunter2'],
  ['admin:86420975', '86420975'],
  ['["amqp://app:hunter2@host"]', 'hunter2'],
  [[{ address: 'app:hunter2@host', port: 7475 }], 'hunter2'],
  [[{ address: 'host', port: 'hunter2' }], 'hunter2'],
  ['c2VjcmV0/c2VjcmV0+c2VjcmV0==', 'c2VjcmV0'],
])('the error for %j does not quote its password', (peers, hidden) => expectRefusal(peers, hidden))

test.each([GENERATED, HEX])('the generated secret %s is not taken for a host', async secret => {
  for (const peers of [secret, ['host', `${secret}:7475`], Buffer.from(`${secret}\n`), [{ address: secret, port: 1 }]])
    await expectRefusal(peers, secret.slice(0, 16))
})

test("the group's own passphrase is not taken for a list of hosts", async () => {
  for (const peers of [PHRASE, Buffer.from(`${PHRASE}\n`), ['host', PHRASE]])
    await expectRefusal(peers, 'horse', PHRASE)
})

test('long names of hosts pass, and one that looks like a secret passes with its domain', async () => {
  const peers = ['orders-production-worker-7d9f8b6c54-x2k9q', 'OrdersServer1', '3f4e5d6c7b8a', `${HEX}.example`]
  expect(await hostsOf({ peers })).toEqual(peers)
})

test('a failed `peers` function does not pass on the password of a URL', async () => {
  const peers = () => Promise.reject(new TypeError('the URL includes credentials: http://app:hunter2@registry/hosts'))
  const error = await hostsOf({ peers }).catch(error => error)
  expect(error.message).toContain('http://***@registry/hosts')
  expect(inspect(error)).not.toContain('hunter2')
})
