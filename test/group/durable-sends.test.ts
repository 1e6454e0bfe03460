import { exportTo } from 'tutti/export'
import { beforeEach, describe, expect, test } from 'vitest'
import { type Application, SeatedWorld } from '../setup/logged-world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'

allowWarnings(...FAULT_WARNINGS, 'TUTTI_DISK', 'TUTTI_MESSAGES_REMOVED')

let world: SeatedWorld
let a: Application
beforeEach(async () => {
  world = new SeatedWorld()
  ;[a] = await world.found()
})

const outcomeOf = (sending: Promise<unknown>) => sending.then(() => 'resolved').catch(error => error)
const NO_STREAM = { name: 'none', last: async () => 0n, append: async messages => messages.length }

describe('with logs, `send`', () => {
  test.each(['server', 'client'])('of a %s resolves only when a power cut cannot lose the message', async role => {
    const sender = role === 'server' ? a.group : await world.member('web', { voter: false, receive: false })
    await world.until(sender.send('debit 10'))
    world.cutPower('a', 'b', 'c', ...(role === 'client' ? ['web'] : []))
    const servers = await world.restart('a', 'b', 'c')
    expect(servers.map(({ texts }) => texts)).toEqual([['debit 10'], ['debit 10'], ['debit 10']])
  })

  test('waits for the disks, unlike `offer`, `durable: false` and a channel', async () => {
    world.stall('sync', 'a', 'b', 'c')
    a.group.offer('offered')
    await world.until(a.group.send('hasty', { durable: false }), 100)
    await world.until(a.group.channel('news', { receive: false }).send('news'), 100)
    const sending = outcomeOf(a.group.send('careful'))
    expect(await world.until(Promise.race([sending, world.sleep(1_000)]))).toBeUndefined()
    expect(a.texts).toEqual(['offered', 'hasty', 'careful'])
  })

  test.each([
    ['the disks', () => world.stall('sync', 'a', 'b', 'c')],
    ['the other members', () => world.partition(['a'])],
  ])('honours its signal while it waits for %s, and says that the message may arrive', async (_, stall) => {
    stall()
    const error = await world.until(outcomeOf(a.group.send('debit 10', { signal: world.timeout(100) })), 150)
    expect(error).toMatchObject({ code: 'ERR_TUTTI_ABORTED', message: expect.stringContaining('still be delivered') })
  })

  test('withdraws a message that is still queued when its signal aborts', async () => {
    const heal = world.partition(['a'])
    await world.run(3_000)
    const error = await world.until(outcomeOf(a.group.send('debit 10', { signal: world.timeout(100) })))
    heal()
    await world.run(5_000)
    expect([error.message, a.texts]).toEqual(['cancelled by its AbortSignal', []])
  })

  test('resolves if the member leaves right after the call', async () => {
    const sends = Array.from({ length: 200 }, (_, i) => outcomeOf(a.group.send(`${i}`.padEnd(500))))
    await world.until(a.group.leave(), 1_000)
    expect(new Set(await Promise.all(sends))).toEqual(new Set(['resolved']))
  })

  test('does not keep a member from leaving if the disks of the others hang', async () => {
    world.stall('sync', 'b', 'c')
    const sending = outcomeOf(a.group.send('debit 10'))
    await world.until(outcomeOf(a.group.leave()), 8_000)
    expect(await sending).toMatchObject({ code: 'ERR_TUTTI_FATE_UNKNOWN' })
  })
})

describe('a channel', () => {
  test('refuses `durable: true`, because the log does not replay it', async () => {
    const orders = a.group.channel('orders', { receive: false })
    const refusal = { code: 'ERR_TUTTI_OPTION', message: expect.stringContaining('Use group.send') }
    await expect(orders.send('apples', { durable: true })).rejects.toMatchObject(refusal)
    expect(() => orders.offer('apples', { durable: true })).toThrow(expect.objectContaining(refusal))
  })

  test('is durable for as long as this member exports it', async () => {
    const orders = a.group.channel('orders')
    const exported = exportTo(orders, NO_STREAM)
    await world.until(exported.ready)
    await world.until(orders.send('apples', { durable: true }))
    world.stall('sync', 'b', 'c')
    expect(await world.until(Promise.race([outcomeOf(orders.send('pears')), world.sleep(1_000)]))).toBeUndefined()
    exported.close()
    await expect(orders.send('figs', { durable: true })).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })
})
