// @module-tag slow

import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { freePort } from '../../ports.js'
import { SOAK } from '../../tier.js'

const PROCESSES = SOAK ? 10 : 4
const MEMBERS_EACH = SOAK ? 10 : 6
const SECONDS = SOAK ? 300 : 2
const VOTERS = 7
/** The soak has the default. In CI, the processes may start on a busy machine. */
const FAILURE_TIMEOUT_MS = SOAK ? 600 : 5_000
const SEND_EVERY_MS = 100

interface Status {
  view: string
  size: number
  voter: boolean
  hasQuorum: boolean
  count: number
  digest: number
}

async function ask<T>(child: ChildProcess, command: string): Promise<T> {
  child.send(command)
  const [{ answer }] = await once(child, 'message')
  return answer
}

const statusOf = (children: ChildProcess[]) => Promise.all(children.map(child => ask<Status[]>(child, 'status')))

/** The different values that the members have. */
async function distinct(children: ChildProcess[], of: (status: Status) => unknown): Promise<unknown[]> {
  return [...new Set((await statusOf(children)).flat().map(of))]
}

/** Each process in turn sends a message. Returns their number. */
async function lightTraffic(children: ChildProcess[], seconds: number): Promise<number> {
  let sent = 0
  for (const endMs = performance.now() + seconds * 1_000; performance.now() < endMs; sent++) {
    await ask(children[sent % children.length], 'send')
    await delay(SEND_EVERY_MS)
  }
  return sent
}

test('a group with followers forms, stays together under light traffic, and survives the death of a process', {
  timeout: (SECONDS + 120) * 1_000,
}, async () => {
  const size = PROCESSES * MEMBERS_EACH
  const network = { interface: '127.0.0.1', port: freePort() }
  const options = {
    ...network,
    group: `crowd-${process.pid}`,
    votersMax: VOTERS,
    failureTimeoutMs: FAILURE_TIMEOUT_MS,
  }
  const children = Array.from({ length: PROCESSES }, (_, i) => {
    const names = Array.from({ length: MEMBERS_EACH }, (_, j) => `p${i}-${j}`)
    const child = fork(new URL('crowd.mjs', import.meta.url), [JSON.stringify({ ...options, names, expect: size })])
    onTestFinished(() => void child.kill('SIGKILL'))
    return child
  })
  await Promise.all(children.map(child => once(child, 'message')))
  const votes = async () => (await statusOf(children)).map(members => members.filter(({ voter }) => voter).length)
  await expect.poll(async () => (await votes()).reduce((a, b) => a + b)).toBe(VOTERS)
  await expect.poll(() => distinct(children, ({ view }) => view)).toHaveLength(1)
  const [view] = await distinct(children, ({ view }) => view)

  let sent = await lightTraffic(children, SECONDS)
  await expect.poll(() => distinct(children, ({ count }) => count)).toEqual([sent])
  expect(await distinct(children, each => `${each.view} ${each.size}`)).toEqual([`${view} ${size}`])

  // All processes share one address, so one of them may have most votes. The victim has as many as the group can lose.
  const counts = await votes()
  const [victim] = children.splice(counts.indexOf(Math.max(...counts.filter(count => count < VOTERS / 2))), 1)
  victim.kill('SIGKILL')
  await expect.poll(() => distinct(children, each => each.hasQuorum && each.size)).toEqual([size - MEMBERS_EACH])
  sent += await lightTraffic(children, 1)
  await expect.poll(() => distinct(children, ({ count }) => count)).toEqual([sent])
  expect(await distinct(children, ({ digest }) => digest)).toHaveLength(1)
})
