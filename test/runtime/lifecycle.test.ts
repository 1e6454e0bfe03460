import { expect, test } from 'vitest'
import { Lifecycle } from '../../src/runtime/lifecycle.js'

function after(steps: string): Lifecycle {
  const lifecycle = new Lifecycle('g')
  for (const step of steps.split(' ')) lifecycle[step]()
  return lifecycle
}

test.each([
  ['onJoined stop leave close settle', 'closed'],
  ['stop onJoined', 'stopping'],
  ['onJoined stop leave leave', 'leaving'],
  ['close close', 'closed'],
])('after %s, a member is %s', (steps, phase) => {
  expect(after(steps).phase).toBe(phase)
})

test.each(['onJoined onJoined', 'close onJoined', 'onJoined leave', 'stop leave stop', 'close leave', 'stop settle'])(
  'the steps %s break an invariant',
  steps => {
    expect(() => after(steps)).toThrow('invariant broken')
  },
)
