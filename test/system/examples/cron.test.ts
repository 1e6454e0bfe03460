// @module-tag slow

import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, expect, test } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { SOAK } from '../../tier.js'
import { type Example, examples, killExamples } from './example.js'

const KILLS = SOAK ? 40 : 3
/** A killed server may have won a fire that was due so long before. */
const WINNER_MS = 900

afterEach(killExamples)

/** Times of the fires that ran at a server, in milliseconds. */
const runsOf = ({ output }: Example): number[] =>
  [...output.matchAll(/^report of (.+)$/gm)].map(([, time]) => Date.parse(time))

test('one of three servers runs a fire, and all finish on a signal', async () => {
  const run = examples()
  const servers = [1, 2, 3].map(() => run('cron/jobs.mjs'))
  const reports = () => servers.flatMap(({ output }) => output.match(/^report .*/gm) ?? [])
  await expect.poll(() => reports().length).toBeGreaterThanOrEqual(3)
  expectShown('docs/integrations/cron.md', 'reports', reports().slice(0, 3).join('\n'))
  expect(await Promise.all(servers.map(server => server.kill('SIGTERM')))).toEqual([0, 0, 0])
  const runs = servers.flatMap(runsOf)
  expect(new Set(runs).size).toBe(runs.length)
})

test('no fire runs twice, and one is missing only if its winner was killed before it ran', async () => {
  const run = examples()
  const all: Example[] = []
  const start = () => {
    const server = run('cron/jobs.mjs')
    all.push(server)
    return server
  }
  const hasJoined = (server: Example) => server.shows(/^servers: (.+, ){3}.+$/m)
  const servers = Array.from({ length: 4 }, start)
  await Promise.all(servers.map(hasJoined))
  const fromMs = Math.ceil(Date.now() / 1_000) * 1_000
  const killsMs: number[] = []
  for (let i = 0; i < KILLS; i++) {
    // Every other one dies at the moment of a fire, the others between two of them.
    await delay(2_000 - (Date.now() % 1_000) + (i % 2 === 0 ? 500 : (7 * i) % 30))
    killsMs.push(Date.now())
    await servers[i % 4].kill()
    servers[i % 4] = start()
    await hasJoined(servers[i % 4])
  }
  await delay(1_000)
  const untilMs = Math.floor(Date.now() / 1_000) * 1_000
  expect(await Promise.all(servers.map(server => server.kill('SIGTERM')))).toEqual([0, 0, 0, 0])

  const runs = all.flatMap(runsOf)
  expect(new Set(runs).size).toBe(runs.length)
  const missing: number[] = []
  for (let atMs = fromMs; atMs < untilMs; atMs += 1_000) if (!runs.includes(atMs)) missing.push(atMs)
  const isExplained = (atMs: number) => killsMs.some(killMs => killMs >= atMs && killMs - atMs < WINNER_MS)
  expect(missing.filter(atMs => !isExplained(atMs))).toEqual([])
  expect(runs.length).toBeGreaterThan(KILLS)
}, 600_000)
