// @module-tag slow

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, expect, onTestFinished, test } from 'vitest'
import { runHere } from '../../cli/run-here.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { freePort, freeRange } from '../../ports.js'
import { textOf } from '../../repo/docs/files.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { examples, killExamples } from './example.js'

/** The commands of the guide to developing locally. */

const CLI = '../dist/src/cli/main.js'

afterEach(killExamples)

test("tutti state prints the map of the guide's single process", async () => {
  // Inside the project, so that the program can import tutti.
  const dir = mkdtempSync('build/developing-')
  onTestFinished(() => rmSync(dir, { recursive: true }))
  writeFileSync(`${dir}/main.mjs`, /```js\n(.*?)```/s.exec(textOf('docs/guides/developing.md'))![1])
  const port = freePort()
  const run = examples({ cwd: temporaryDirectory(), join: { port } })
  await run(`../${dir}/main.mjs`).shows('start number 1')

  const state = run(CLI, ...`state orders starts --interface 127.0.0.1 --port ${port}`.split(' '))
  expect(await state.ended).toBe(0)
  expectShown('docs/guides/developing.md', 'state', state.output)
})

test('tutti top shows three production servers on one machine, and two after one is killed', async () => {
  const [cwd, port] = [temporaryDirectory(), freeRange()]
  writeFileSync(join(cwd, 'secret'), (await runHere('key', '--secret')).stdout)
  const run = examples({ cwd, join: { port } })
  const servers = ['a', 'b', 'c'].map(name => run('production/server.mjs', name, '127.0.0.1'))
  await Promise.all(servers.map(server => server.shows(/^. is up, start number 1/m)))

  const top = async () => {
    const args = `top orders --peers 127.0.0.1 --secret-file secret --interface 127.0.0.1 --port ${port}`
    const command = run(CLI, ...args.split(' '))
    await command.ended
    return command.output
  }
  expect(await top()).toContain('orders: 3 members')
  await servers[2].kill()
  await expect.poll(top).toContain('orders: 2 members')
})
