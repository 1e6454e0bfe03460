import { openGroup } from 'tutti'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'

test('a member that is alone does not overwrite packets that have yet to leave', async () => {
  const sim = new Simulation({ seed: 1 })
  const sequence: number[] = []
  const group = await sim.until(
    sim.launch('a', 'g', { name: 'a', limits: { windowBytesMax: 16_384 } }, (name, options, ports) => {
      ports.network.multicast = (bytes, offset, _length, _packetBytes, isData) => {
        if (isData) sequence.push(Buffer.from(bytes.buffer, bytes.byteOffset).readInt32BE(offset + 16))
      }
      return openGroup(name, options, ports)
    }),
  )
  group.on('message', () => {})
  await sim.until(Promise.all([1, 2, 3].map(() => group.send(new Uint8Array(500_000)))))
  await sim.run(100)
  expect(sequence.length).toBeGreaterThan(50)
  expect(sequence).toEqual([...new Set(sequence)].sort((a, b) => a - b))
})
