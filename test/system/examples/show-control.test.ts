import { afterEach, expect, test } from 'vitest'
import { examples, killExamples } from './example.js'

const run = examples()
afterEach(killExamples)

test.runIf(process.env.FULL === '1')(
  'the show goes on without the machine that ran it, which returns with the cues (FULL=1)',
  async () => {
    const [desk, booth] = ['desk', 'booth'].map(name => run('show-control/show.mjs', name))
    await Promise.all([desk.shows('ready'), booth.shows('ready')])
    desk.type('go')
    desk.type('3 Curtain up, cold light')
    await Promise.all([desk.shows('has changed cue 3'), booth.shows('has changed cue 3')])
    const areRunning = () => [desk, booth].filter(({ output }) => output.includes('here: House'))
    await expect.poll(areRunning).toHaveLength(1)
    const [failing, other, name] = areRunning()[0] === desk ? [desk, booth, 'desk'] : [booth, desk, 'booth']

    await failing.kill()
    await other.shows('lights and sound here: House lights out')
    other.type('go')
    await other.shows('lights and sound here: Overture')

    const returned = run('show-control/show.mjs', name)
    const [cue] = await returned.shows(/^cue \d: \w+/m)
    expect(cue).toBe('cue 2: Overture')
    returned.type('go')
    await Promise.all([returned, other].map(machine => machine.shows('cue 3: Curtain up, cold light')))
    expect(returned.output).not.toContain('lights and sound here')
    expect(await returned.end()).toBe(0)
    expect(await other.end()).toBe(0)
  },
)
