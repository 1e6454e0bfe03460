import type { Group, JoinOptions } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { describe, expect, it } from 'vitest'
import { World } from '../setup/world.js'
import { allowWarnings } from '../warnings/warnings.js'

const TOLD = [expect.stringMatching(/^script TUTTI_POSSIBLE_LOSS: .*answered too late/)]

const send = (group: Group) => group.send('backup done')
const write = async (group: Group) => (await ReplicatedMap.open(group, 'jobs')).set('backup', 'done')

async function besideBusyMember(busyMs: number, common: JoinOptions = {}, own: JoinOptions = {}, seed = 1) {
  const world = new World({ seed }, common)
  await world.add('subscriber', own)
  world.pause('subscriber', busyMs)
  return world
}

async function runScript(world: World, work: (group: Group) => unknown, options?: JoinOptions) {
  const group = await world.spawn('script', options)
  await work(group)
  await group.leave()
}

describe('a script that joins while the only other member is busy', () => {
  it.each([
    ['a message', 400, {}, {}, send],
    ['an offer on a channel', 590, {}, {}, (group: Group) => group.channel('jobs').offer('done')],
    ['a write', 400, { servers: 1 }, {}, write],
    ['a message in an encrypted group', 400, { secret: '0123456789abcdef'.repeat(4) }, {}, send],
    ['a message to a member with a log', 400, {}, { servers: 1, log: { dir: 'log' } }, send],
    ['a message with a longer failure timeout', 1_400, { failureTimeoutMs: 3_000 }, {}, send],
  ])('is warned of %s that it has sent to itself', async (_, busyMs, common, own, work) => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const world = await besideBusyMember(busyMs, common, own)
    await world.until(runScript(world, work))
    expect(world.warnings).toEqual(TOLD)
  })

  it.each([1, 2, 3])('is also warned if it stays until the groups merge (seed %i)', async seed => {
    allowWarnings('TUTTI_POSSIBLE_LOSS')
    const world = await besideBusyMember(500, {}, {}, seed)
    if (seed > 1) void world.groups.subscriber.send('history')
    await world.until(world.spawn('script').then(send))
    await world.untilOne('subscriber', 'script')
    expect(world.warnings).toEqual(TOLD)
  })

  it.each([
    ['has only opened a map', (group: Group) => ReplicatedMap.open(group, 'jobs')],
    ['handles the merge itself', (group: Group) => send(group.on('merged', () => {}))],
  ])('merges without a warning if it %s', async (_, work) => {
    const world = await besideBusyMember(400, { servers: 1 })
    await world.until(world.spawn('script').then<unknown>(work))
    await world.runUntil(() => world.groups.script.view.members.length === 2)
    expect(world.warnings).toEqual([])
  })

  it.each([{ voter: false }, { expect: 2 }])('reaches that member with %o', async options => {
    const world = await besideBusyMember(1_500)
    await world.until(runScript(world, send, options))
    expect(world.logs.subscriber).toEqual(['script: backup done'])
  })
})

describe('a program that runs alone', () => {
  it.each([
    ['has sent nothing', {}, () => {}, 300],
    ['has sent a message', {}, send, 600],
    ['has a long failure timeout', { failureTimeoutMs: 60_000 }, send, 1_500],
  ])('ends without a warning or a lost quorum if it %s', async (_, options, work, endMs) => {
    const world = new World({ seed: 1 })
    const startMs = world.nowMs
    const group = await world.until(world.spawn('script', options))
    expect(world.nowMs - startMs).toBeCloseTo(300, -1)
    const events: string[] = []
    for (const name of ['quorum', 'blocked', 'waiting', 'lost', 'left'] as const)
      group.on(name, () => events.push(name))
    await world.until(Promise.resolve(work(group)).then(() => group.leave()))
    expect(world.nowMs - startMs).toBeCloseTo(endMs, -1)
    expect([events, world.warnings]).toEqual([['left'], []])
  })
})
