import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { fileURLToPath } from 'node:url'
import { expect, it } from 'vitest'
import { openFileLog } from '../../src/node/files/file-log.js'
import { fileHost } from './hosts.js'
import { readAll, textsOf } from './log-suite.js'

const WRITER = fileURLToPath(new URL('writer.mjs', import.meta.url))

it('a directory may have a longer path than a socket', async () => {
  const host = await fileHost()
  const dir = join(host.dir, 'x'.repeat(200))
  const log = await openFileLog({ dir, group: 'orders' })
  await expect(openFileLog({ dir, group: 'orders' })).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
  await log.close()
  await host.close()
})

it('the end of a process loses no written record, and unlocks the log', { tags: 'slow' }, async () => {
  const host = await fileHost()
  let last = 0
  for (let life = 1; life <= 3; life++) {
    const writer = spawn(process.execPath, [WRITER, host.dir], { stdio: ['ignore', 'pipe', 'inherit'] })
    const lines = createInterface(writer.stdout)
    const ended = once(lines, 'close')
    const enough = new Promise<void>(resolve => {
      lines.on('line', line => {
        last = Number(line)
        if (last > life * 300) resolve()
      })
    })
    await enough
    await expect(host.open()).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
    writer.kill('SIGKILL')
    await ended
    const log = await host.open()
    expect(log.last).toBeGreaterThanOrEqual(last)
    const texts = textsOf(await readAll(log))
    expect(texts.map(text => Number.parseInt(text, 10))).toEqual(Array.from({ length: log.last }, (_, i) => i + 1))
    await log.close()
  }
  await host.close()
})
