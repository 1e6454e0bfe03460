// @module-tag slow

import { ReplicatedMap } from 'tutti/map'
import { Simulation } from 'tutti/sim'
import { expect, test } from 'vitest'
import { allowWarnings } from '../warnings/warnings.js'
import { hasRelease, importRelease, V0_2 } from './release.js'

allowWarnings('TUTTI_NO_SIZE')

const BACKLOG = 500

test.runIf(hasRelease(V0_2))(
  'a joiner gets its vote although an older member has queued its report behind many windows',
  async () => {
    const release = await importRelease<typeof import('tutti')>('tutti', V0_2)
    const sim = new Simulation({ seed: 1 })
    const options = { limits: { windowBytesMax: 16_384 }, waiting() {} }
    const old = await sim.until(sim.start('shop', { ...options, name: 'old' }, release.openGroup))
    old.on('message', () => {})
    const reader = await sim.join('shop', { ...options, name: 'reader' })
    await sim.until(ReplicatedMap.open(reader, 'prices'))
    for (let i = 0; i < BACKLOG; i++) void old.send(String(i).padEnd(1_000))
    await sim.run(1_000)

    const joining = sim.launch('joiner', 'shop', { ...options, name: 'joiner' })
    await sim.run(1_000)
    expect(old.view.members.map(({ voter }) => voter)).toEqual([true, true, false])
    reader.on('message', () => {})
    const received: number[] = []
    ;(await sim.until(joining)).on('message', message => received.push(Number(message.text())))
    await sim.run(1_000)
    expect(received.at(-1)).toBe(BACKLOG - 1)
    expect(received).toEqual(received.map((_, i) => received[0] + i))
  },
)
