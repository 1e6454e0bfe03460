// @module-tag slow

import { type JoinOptions, openGroup } from 'tutti'
import { lock } from 'tutti/lock'
import { describe, expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'

const OPTIONS: JoinOptions = {
  waiting() {},
  quorumMin: 1,
  limits: { windowBytesMax: 131_072 },
  state: {
    snapshot: () => 'state',
    async restore(chunks) {
      for await (const _ of chunks);
    },
  },
}

/** The provider's loop awaits a call that follows `messages`, of which a joiner with small limits can keep few. */
async function play(call: 'lock' | 'send', messages: number) {
  const sim = new Simulation({ seed: 1 })
  const provider = await sim.join('shop', { ...OPTIONS, name: 'provider' })
  const holder = await sim.join('shop', { ...OPTIONS, name: 'holder' })
  const result = { outcome: 'waits', hasJoined: false }
  const flood = async (sender: typeof holder): Promise<void> => {
    await sim.sleep(1_000)
    for (let i = 0; i < messages; i++) await sender.send(Buffer.alloc(1_000))
  }
  holder.on('message', () => {})
  if (call === 'lock') void lock(holder, 'import', () => flood(holder).then(() => sim.sleep(7_000)))
  await sim.run(100)
  void (async () => {
    for await (const _ of provider) {
      if (result.outcome !== 'waits') continue
      const awaited = call === 'lock' ? lock(provider, 'import', () => {}) : flood(provider)
      result.outcome = await awaited.then(
        () => 'resolved',
        ({ code }) => code,
      )
    }
  })()
  const limits = { windowBytesMax: 16_384, heldBytesMax: 16_384 }
  void sim.start('shop', { ...OPTIONS, name: 'joiner', limits }, openGroup).then(joiner => {
    joiner.on('message', () => {})
    result.hasJoined = true
  })
  await sim.run(10_000)
  return result
}

describe('a joiner waits for the snapshot of a loop', () => {
  test.each([
    ['lock', 3, 'resolved'],
    ['lock', 500, 'ERR_TUTTI_UNREAD'],
    ['send', 500, 'ERR_TUTTI_UNREAD'],
  ] as const)('that awaits a %s behind %i messages: %s', async (call, messages, outcome) => {
    expect(await play(call, messages)).toEqual({ outcome, hasJoined: true })
  })
})

test('a long lease is no error while the joiner has room', async () => {
  expect(await play('lock', 100)).toEqual({ outcome: 'resolved', hasJoined: true })
})
