// @module-tag slow

import { expect, onTestFinished, test } from 'vitest'
import { Forked } from '../../../bench/harness/forked.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { freePort } from '../../ports.js'
import { SOAK } from '../../tier.js'

const SERVER = new URL('./memory-server.mjs', import.meta.url)
/** What an entry takes besides its value. */
const ENTRY_BYTES = 150
const HEAP_MIB = SOAK ? 256 : 64
/** If the young generation does not fit into what is left of the old one, every collection is a major one. */
const FLAGS = `--max-old-space-size=${HEAP_MIB} --max-semi-space-size=${HEAP_MIB / 16} --no-warnings`

test.each(SOAK ? [100, 10_000, 88_000, 1_000_000] : [88_000])(
  'a map that is full of values of %i B refuses, survives a restart, and grows again after deletes',
  { timeout: 300_000 },
  async valueBytes => {
    const [dir, port] = [temporaryDirectory(), freePort()]
    const launcher = ['env', `NODE_OPTIONS=${FLAGS}`]
    const start = () =>
      [...'abc'].map(
        name =>
          new Forked<number>(
            SERVER,
            { valueBytes, name, port, interface: '127.0.0.1', log: { dir: `${dir}/${name}` } },
            launcher,
          ),
      )
    let servers = start()
    const all = (...command: (string | number)[]) => Promise.all(servers.map(server => server.ask(command)))
    const stop = async () => void (await Promise.all(servers.map(server => server.stop())))
    onTestFinished(stop)

    await all('open')
    const count = await servers[0].ask(['fill', 0, 1e9])
    expect(count * (valueBytes + ENTRY_BYTES)).toBeGreaterThan((SOAK ? 0.5 : 0.4) * HEAP_MIB * 2 ** 20)
    expect(await all('countIntact', count - 1, count)).toEqual([1, 1, 1])
    await stop()
    servers = start()
    expect(await all('open')).toEqual([count, count, count])
    expect(await all('countIntact', 0, count)).toEqual([count, count, count])

    const half = count >> 1
    expect(await servers[1].ask(['delete', 0, half])).toBe(count - half)
    await expect.poll(() => servers[2].ask(['fill', count, count + 1]), { timeout: 60_000 }).toBeGreaterThan(0)
    expect(await all('countIntact', 0, count + 1)).toEqual(Array(3).fill(count - half + 1))
  },
)
