// @module-tag slow

import type { Group } from 'tutti'
import { lock } from 'tutti/lock'
import { Simulation } from 'tutti/sim'
import { transactions } from 'tutti/transactions'
import { describe, expect, test, vi } from 'vitest'
import { allowWarnings } from '../warnings/warnings.js'
import { hasRelease, importRelease, V0_2 } from './release.js'

allowWarnings('TUTTI_NO_SIZE')

async function mixedPair() {
  const release = await importRelease<typeof import('tutti')>('tutti', V0_2)
  const sim = new Simulation({ seed: 1 })
  const options = { limits: { windowBytesMax: 16_384 }, waiting() {} }
  const old = await sim.until(sim.start('shop', { ...options, name: 'old' }, release.openGroup))
  old.on('message', () => {})
  const reader = await sim.join('shop', { ...options, name: 'reader' })
  const send = (isDirect: boolean) =>
    isDirect ? old.tell('reader', Buffer.alloc(3_000)) : old.send(Buffer.alloc(1_000))
  const flood = (length: number, isDirect = false) => Promise.all(Array.from({ length }, () => send(isDirect)))
  return { sim, old, reader, flood }
}

/** Reads in a loop, which awaits `call` after the first message. */
function read(reader: Group, call: () => Promise<unknown>) {
  const result = { outcome: 'waits' as unknown, read: 0 }
  void (async () => {
    for await (const { type } of reader)
      if ((type === 'message' || type === 'told') && ++result.read === 1)
        result.outcome = await call().catch(({ code }) => code)
  })()
  return result
}

describe.runIf(hasRelease(V0_2))('a loop does not deadlock behind the backlog of a member of 0.2', () => {
  test.each([
    [40, 'held'],
    [500, 'ERR_TUTTI_UNREAD'],
  ])('a lock with a long lease, behind %i messages: %s', async (messages, outcome) => {
    const release = await importRelease<typeof import('tutti/lock')>('tutti/lock', V0_2)
    const { sim, old, reader, flood } = await mixedPair()
    await sim.until(lock(reader, 'import', () => {}))
    void release.lock(old, 'import', () => flood(messages).then(() => sim.sleep(10_000)))
    const result = read(reader, () => lock(reader, 'import', () => 'held'))
    await sim.run(20_000)
    expect(result).toEqual({ outcome, read: messages })
  })

  test.each([false, true])("the group's first lock (that member has sent its report: %s)", async hasReported => {
    const { sim, reader, flood } = await mixedPair()
    if (hasReported) await sim.until(reader.states())
    void flood(500)
    const result = read(reader, () => lock(reader, 'import', () => 'held'))
    await sim.run(20_000)
    expect(result).toEqual({ outcome: 'ERR_TUTTI_UNREAD', read: 500 })
  })

  test.each([
    [40, 'answered'],
    [500, 'ERR_TUTTI_UNREAD'],
  ])('a call whose handler awaits a send behind %i messages: %s', async (messages, outcome) => {
    const { sim, old, reader, flood } = await mixedPair()
    reader.channel('calls').on('message', () => {})
    await sim.until(old.channel('calls').answer(() => old.send('noted').then(() => '30 cents')))
    const call = () => reader.channel('calls').call('price', { answer: 'all' })
    void flood(messages)
    const result = read(reader, () => call().then(() => 'answered'))
    await sim.run(20_000)
    expect(result).toEqual({ outcome, read: messages + 1 })
  })

  test.for(
    (['group', 'two-phase'] as const).flatMap(protocol => [
      { protocol, messages: 40, outcome: 'committed' },
      { protocol, messages: 500, outcome: 'ERR_TUTTI_FATE_UNKNOWN' },
    ]),
  )('a $protocol transaction behind $messages messages: $outcome', async ({ protocol, messages, outcome }) => {
    const release = await importRelease<typeof import('tutti/transactions')>('tutti/transactions', V0_2)
    const { sim, old, reader, flood } = await mixedPair()
    const participant = { prepare() {}, commit: vi.fn(), abort() {} }
    await sim.until(release.transactions(old, 'orders', participant, { protocol }))
    const orders = await sim.until(transactions(reader, 'orders', null, { protocol }))
    void flood(messages, protocol === 'two-phase')
    const result = read(reader, () => orders.transaction({ old: 1 }).then(() => 'committed'))
    await sim.run(20_000)
    expect(result).toEqual({ outcome, read: messages })
    expect(participant.commit).toHaveBeenCalledOnce()
  })
})
