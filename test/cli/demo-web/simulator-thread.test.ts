// @module-tag slow

import { Worker } from 'node:worker_threads'
import { expect, onTestFinished, test, vi } from 'vitest'
import { SimulatorThread } from '../../../src/cli/demo/web/simulator-thread.js'
import { CHAPTERS, perform } from '../../../src/sim/diagram/chapters/index.js'

const flush = CHAPTERS.find(({ name }) => name === 'flush')!

function start(): (seed: number) => Promise<string> {
  const thread = new SimulatorThread(error => expect.unreachable(error.message))
  onTestFinished(() => thread.close())
  return async seed => `${await thread.call({ name: 'chapter', request: { name: flush.name, seed } })}`
}

test('each of several calls gets its own result or error', async () => {
  const chapter = start()
  expect(await Promise.allSettled([chapter(1), chapter(-1), chapter(2)])).toMatchObject([
    { value: JSON.stringify(await perform(flush, 1)) },
    { reason: { status: 400, message: expect.stringContaining('the seed must be') } },
    { value: JSON.stringify(await perform(flush, 2)) },
  ])
})

test('if the thread dies, the calls that wait fail, and the next call starts another thread', async () => {
  const posted = vi.spyOn(Worker.prototype, 'postMessage')
  onTestFinished(() => posted.mockRestore())
  const chapter = start()
  const results = Promise.allSettled([chapter(1), chapter(2)])
  await (posted.mock.contexts[0] as Worker).terminate()
  expect(await results).toMatchObject(Array(2).fill({ reason: { status: 500 } }))
  expect(await chapter(1)).toBe(JSON.stringify(await perform(flush, 1)))
})
