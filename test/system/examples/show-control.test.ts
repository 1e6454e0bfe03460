// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { type Example, examples, killExamples } from './example.js'

const run = examples()
afterEach(killExamples)

/** The two lines with which a machine takes control of the first cue. */
const firstCueAt = ({ output }: Example): string => /.*\n.*here: House.*/.exec(output)![0]

test('the show goes on without the machine that ran it, which returns with the cues', async () => {
  const machines = new Map(['desk', 'booth', 'spare'].map(name => [name, run('show-control/show.mjs', name)]))
  const allShow = (text: string) => Promise.all([...machines.values()].map(machine => machine.shows(text)))
  const controllers = () => [...machines].filter(([, { output }]) => output.includes('here: House'))
  await allShow('ready')
  machines.get('desk')!.type('go')
  machines.get('desk')!.type('3 Curtain up, cold light')
  await allShow('has changed cue 3')
  await expect.poll(controllers).toHaveLength(1)
  const [[name, failing]] = controllers()
  expectShown('examples/show-control/README.md', 'running', firstCueAt(failing).replace(name, 'desk'))

  machines.delete(name)
  await failing.kill()
  await expect.poll(controllers).toHaveLength(1)
  const [[otherName, other]] = controllers()
  expectShown('examples/show-control/README.md', 'failover', firstCueAt(other).replace(otherName, 'booth'))
  other.type('go')
  await other.shows('lights and sound here: Overture')

  const returned = run('show-control/show.mjs', name)
  const [cue] = await returned.shows(/^cue \d: \w+/m)
  expect(cue).toBe('cue 2: Overture')
  machines.set(name, returned)
  returned.type('go')
  await allShow('cue 3: Curtain up, cold light')
  expect(returned.output).not.toContain('lights and sound here')
  for (const machine of machines.values()) expect(await machine.end()).toBe(0)
})
