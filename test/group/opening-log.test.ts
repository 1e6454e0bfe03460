import type { JoinOptions, Waiting } from 'tutti'
import { expect, test } from 'vitest'
import { awaitLog } from '../../src/group/advice/opening-log.js'
import { checkOptions } from '../../src/runtime/options.js'
import { simHost } from '../log/hosts.js'

function openOnHungDisk(options: JoinOptions) {
  const host = simHost()
  host.disk.hang()
  const checked = checkOptions('orders', { name: 'a', log: { dir: 'data' }, ...options })
  return { host, opened: awaitLog(host.open(), checked, host.timer) }
}

test('`join` says that it waits for a hung disk, and continues with it', async () => {
  const waits: Waiting[] = []
  const { host, opened } = openOnHungDisk({ waiting: waiting => waits.push(waiting) })
  await host.sim.run(10_000)
  expect(waits).toMatchObject([{ call: 'join', reason: 'log', remedy: expect.stringContaining('the log in data') }])
  host.disk.resume()
  expect((await host.until(opened)).last).toBe(0)
})

test('its signal ends the wait, and the directory is released later', async () => {
  const stop = new AbortController()
  const { host, opened } = openOnHungDisk({ signal: stop.signal })
  stop.abort()
  await expect(opened).rejects.toMatchObject({ code: 'ERR_TUTTI_ABORTED' })
  host.disk.resume()
  await host.sim.run(1_000)
  await host.until(host.open())
})
