import { expect, onTestFinished, test } from 'vitest'
import { LanSession } from '../../../bench/lan/session.js'
import { Simulation } from '../../../src/sim/simulation.js'

const SETTINGS = { members: 3, senders: 0, size: 20, order: 'total', warmUp: 60, seconds: 1, log: true, peers: false }

/** Three members with logs, of which the oldest has announced the start. The last one does not listen yet. */
async function begunRun() {
  const sim = new Simulation({ seed: 1 })
  const sessions: LanSession[] = []
  onTestFinished(async () => {
    for (const session of sessions) session.abort(new Error('the test is over'))
    await sim.close()
  })
  const join = (name: string, dir = name) =>
    sim.join('lan', { name, order: 'total', meta: SETTINGS, log: { dir }, quorumMin: 1 })
  async function takePart(group) {
    const notices: string[] = []
    const session = new LanSession(group, SETTINGS, { onNotice: text => notices.push(text) })
    sessions.push(session)
    session.result.catch(({ message }) => notices.push(message))
    await sim.run(1_000)
    return notices
  }
  const notices = await takePart(await join('a'))
  await takePart(await join('b'))
  const last = await join('c')
  await sim.run(1_000)
  expect(notices.at(-1)).toContain('warming up')
  return { sim, join, takePart, last }
}

test('a member starts although its log replays the start before its first view', async () => {
  const { takePart, last } = await begunRun()
  expect(await takePart(last)).toEqual([expect.stringContaining('warming up')])
})

test('a process that takes over the name of a participant is turned away, although its log has the start', async () => {
  const { sim, join, takePart, last } = await begunRun()
  await takePart(last)
  await sim.until(last.leave())
  expect(await takePart(await join('c', 'new'))).toEqual([expect.stringContaining('a run that has begun')])
})
