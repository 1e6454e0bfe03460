// @module-tag slow

import { fork } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import { type Group, join } from 'tutti'
import { expect, test } from 'vitest'
import { GroupSecret } from '../../../src/protocol/seal/keyring.js'
import { hash32 } from '../../../src/wire/checksum.js'
import { freePort } from '../../ports.js'
import { SOAK } from '../../tier.js'

const SECONDS = SOAK ? 10 : 1.5
/** Far less than the packets that the attacker sends in a second. */
const GROWTH_BYTES_MAX = 150_000_000

test.each(['open', 'closed'])(
  'a group drops random and forged packets at full rate, and still delivers all its messages: %s',
  {
    timeout: 60_000,
  },
  async kind => {
    const secret = kind === 'closed' ? 'a secret for tests of closed groups' : undefined
    const group = `hostile-${process.pid}`
    const where = { interface: '127.0.0.1', address: '239.193.77.1', port: freePort() }
    const members = await Promise.all(['a', 'b', 'c'].map(name => join(group, { name, expect: 3, secret, ...where })))
    const received = members.map(member => {
      const texts: string[] = []
      member.on('message', message => texts.push(`${message.from.name}:${message.text()}`))
      return texts
    })

    // The founder's `join` can resolve one view before the one in which the others get their votes.
    await expect
      .poll(() => members.map(({ view }) => view.members.filter(({ voter }) => voter).length))
      .toEqual([3, 3, 3])
    const views = members.map(({ view }) => view.id)
    const blocks: string[] = []
    for (const member of members) member.on('blocked', reason => blocks.push(reason))

    const tag = hash32(new TextEncoder().encode(group))
    const script = fileURLToPath(new URL('blaster.mjs', import.meta.url))
    const secretIds = secret ? [new GroupSecret(group, Buffer.from(secret)).id] : []
    const blaster = fork(script, [where.address, where.port, tag, ...secretIds].map(String))
    await once(blaster, 'message')
    const before = process.memoryUsage()
    const sent = await sendFor(members, SECONDS * 1_000)
    const after = process.memoryUsage()
    blaster.send('stop')
    const [blasted] = await once(blaster, 'message')

    const expected = members.flatMap((member, i) =>
      Array.from({ length: sent }, (_, n) => `${member.self.name}:${i}-${n}`),
    )
    await Promise.all(
      members.map(async (member, i) => {
        while (received[i].length < expected.length) await once(member, 'message')
      }),
    )
    for (const texts of received) expect([...texts].sort()).toEqual([...expected].sort())
    for (const member of members) {
      const { dropped } = member.stats()
      expect(dropped.foreign).toBeGreaterThan(0)
      expect(secret ? dropped.forged : dropped.corrupt).toBeGreaterThan(0)
      expect(dropped.truncated).toBeGreaterThan(0)
    }
    if (secret) expect([members.map(({ view }) => view.id), blocks]).toEqual([views, []])
    expect(blasted).toBeGreaterThan(1_000)
    expect(after.heapUsed + after.external - before.heapUsed - before.external).toBeLessThan(GROWTH_BYTES_MAX)
    await Promise.all(members.map(member => member.leave()))
  },
)

/** All members send numbered messages for the given time. Returns the number of messages of each member. */
async function sendFor(members: Group[], ms: number): Promise<number> {
  const end = performance.now() + ms
  let sent = 0
  while (performance.now() < end) {
    await Promise.all(members.map((member, i) => member.send(`${i}-${sent}`)))
    sent++
    await new Promise(setImmediate)
  }
  return sent
}
