import { execFileSync } from 'node:child_process'
import { expect, test } from 'vitest'

/** It needs a process without the handlers of other tests. */
const PROGRAM = `
  import { AsyncLocalStorage } from 'node:async_hooks'
  import { Simulation } from 'tutti/sim'
  const sim = new Simulation()
  const group = await sim.join('desk', { name: 'a' })
  await sim.until(group.answer(request => sim.sleep(Number(request.text())).then(() => 'done')))
  AsyncLocalStorage.prototype.disable = () => console.log('disabled')
  for (const ms of ['1', '2000']) await sim.until(group.call(ms)).then(() => console.log('answered'))
  await sim.run(1_000)`

test('a process stops tracking nested calls once no handler runs', { tags: 'slow' }, () => {
  const output = execFileSync(process.execPath, ['--input-type=module', '-e', PROGRAM], { encoding: 'utf8' })
  expect(output).toBe('answered\nanswered\ndisabled\n')
})
