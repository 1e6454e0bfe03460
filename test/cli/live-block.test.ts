import { PassThrough } from 'node:stream'
import { expect, test } from 'vitest'
import { LiveBlock } from '../../src/cli/terminal.js'

test('a block is drawn in place after the terminal has echoed Enter', async () => {
  const writes: string[] = []
  const block = new LiveBlock({ write: (text: string) => writes.push(text) })
  const input = new PassThrough()
  block.followEcho(input)
  block.draw(['a', 'b'])
  await new Promise(resolve => input.write('\ntyped\n', () => setImmediate(resolve)))
  block.draw(['c', 'd'])
  block.draw(['e'])
  expect(writes.map(text => /\[(\d+)F/.exec(text)?.[1])).toEqual([undefined, '4', '2'])
})
