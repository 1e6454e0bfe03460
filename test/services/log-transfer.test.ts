import { expect, test } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { LogReceiver } from '../../src/services/transfer/log-receiver.js'
import { World } from '../setup/world.js'

test('a joiner refuses a log that ends before its first view', async () => {
  const journal = {
    port: {},
    persisted: new PersistentState(),
    provider: 'a1',
    onPartArrived: () => {},
    takeMissing: () => 0,
  }
  const transfer = new Promise((onCompleted, onError) => {
    const host = { journal, checkpoints: {}, request: () => {}, onCompleted, onError }
    new LogReceiver({ name: 'a', incarnation: 'a1' } as never, 30, host as never).inbox.add([[['end'], 5]])
  })
  await expect(transfer).rejects.toThrow('a could not send the log: it ends at message 0 instead of 30')
})

test('a provider that restarts the group with a joiner sends it the log up to the new view', {
  tags: 'slow',
}, async () => {
  const world = new World({}, { log: { dir: 'log' }, servers: 3, confirm: 'majority' })
  for (const name of 'abc') await world.add(name)
  const { a } = world.groups
  await world.until(a.send('first'))
  await world.run(100)
  world.crash('c')
  await world.untilOne('a', 'b')
  // c never learns of the view that admits it.
  const endWatch = world.onStep('prepare', () => {
    endWatch()
    world.partition(['c'])
  })
  void world.spawn('c')
  await world.runUntil(() => a.view.members.length === 3)
  await world.until(a.send('second'))
  world.crash('b')
  world.move('a')
  await world.run(100)
  world.heal()
  await world.untilOne('a', 'c')
  await world.run(100)
  expect(world.logs.c.join()).toMatch(/first.*second/)
})
