import { Group, Observer, Replica } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { Transactions } from 'tutti/transactions'
import { expect, test } from 'vitest'
import { Simulation } from '../setup/any-hosts.js'

test.each([
  ['ReplicatedMap.open(', ReplicatedMap],
  ['join(', Group],
  ['openObserver(', Observer],
  ['replicate(', Replica],
  ['transactions(', Transactions],
])('a constructor that tutti calls itself throws, and names %s)', async (remedy, Class) => {
  const group = await new Simulation({ seed: 1 }).join('g', { name: 'a' })
  for (const args of [[], ['name'], [group, 'name'], [group, 'name', {}]])
    expect(() => new Class(...args)).toThrow(remedy)
})
