// @module-tag slow

import { type ChildProcess, fork, spawn } from 'node:child_process'
import { once } from 'node:events'
import type { JoinOptions } from 'tutti'
import { describe, expect, onTestFinished, test } from 'vitest'
import { casesInCi } from '../tier.js'
import { loopback, temporaryDirectory, until } from './loopback.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE, ROOT } from './release.js'

const NAMES = ['a', 'b', 'c']
const ROUNDS_PER_STAGE = 5

/** A worker has sent the message `id`, set the key `id`, counted under a lock, and claimed the run-once key `number`. */
interface Round {
  readonly id: string
  readonly number: number
  readonly value: unknown
  readonly count: number
  readonly token: bigint
  readonly hasWon: boolean
  /** The incarnations of the voters in its view. */
  readonly voters: readonly string[]
}

interface Report {
  readonly message?: [index: number, id: string]
  readonly round?: Round
  readonly isIdle?: true
  readonly end?: { readonly entries: Map<string, unknown>; readonly lineage: string }
}

class Worker {
  readonly messages: [index: number, id: string][] = []
  readonly rounds: Round[] = []
  end: Report['end']
  readonly #child: ChildProcess
  #isIdle = false
  #stderr = ''

  constructor(build: string, options: JoinOptions) {
    this.#child = fork(new URL('./upgrade-worker.mjs', import.meta.url), [JSON.stringify(options)], {
      cwd: build,
      execArgv: [],
      serialization: 'advanced',
      silent: true,
    })
    onTestFinished(() => void this.#child.kill('SIGKILL'))
    this.#child.stderr!.on('data', text => {
      this.#stderr += text
    })
    this.#child.on('message', ({ message, round, isIdle, end }: Report) => {
      if (message) this.messages.push(message)
      if (round) this.rounds.push(round)
      if (isIdle) this.#isIdle = true
      if (end) this.end = end
    })
  }

  work(): Promise<unknown> {
    const goal = this.rounds.length + ROUNDS_PER_STAGE
    return this.#until(() => this.rounds.length >= goal)
  }

  rest(): Promise<unknown> {
    this.#child.send('rest')
    return this.#until(() => this.#isIdle)
  }

  read(): Promise<unknown> {
    this.#child.send('read')
    return this.#until(() => this.end !== undefined)
  }

  leave(): Promise<unknown> {
    this.#child.send('leave')
    return this.#until(() => this.end !== undefined && this.#child.exitCode === 0)
  }

  #until(condition: () => boolean): Promise<unknown> {
    return until(() => {
      expect(this.#child.exitCode || this.#child.signalCode, 'exit status').toBeNull()
      return condition()
    }).catch(cause => Promise.reject(new Error(`a worker has failed or stalled:\n${this.#stderr}`, { cause })))
  }
}

/** Three workers, and all their earlier processes. */
class Workers {
  readonly running: Worker[]
  readonly #all: Worker[] = []
  readonly #optionsOf: (name: string) => JoinOptions

  constructor(build: string, optionsOf: (name: string) => JoinOptions) {
    this.#optionsOf = optionsOf
    this.running = NAMES.map(name => this.#start(build, name))
  }

  work(): Promise<unknown> {
    return Promise.all(this.running.map(worker => worker.work()))
  }

  /** Restarts one after the other with that build. */
  async roll(build: string): Promise<void> {
    for (const [i, name] of NAMES.entries()) {
      await this.running[i].leave()
      this.running[i] = this.#start(build, name)
      await this.work()
    }
  }

  /** Ends the work, and checks all that has happened. */
  async expectNoLoss(): Promise<void> {
    const [running, workers] = [this.running, this.#all]
    await Promise.all(running.map(worker => worker.rest()))
    // With `servers`, the last one to leave has no quorum for a read.
    await Promise.all(running.map(worker => worker.read()))
    for (const worker of running) await worker.leave()

    expect(new Set(workers.map(({ end }) => end!.lineage)).size, 'lineages').toBe(1)

    const rounds = workers.flatMap(worker => worker.rounds).sort((x, y) => x.count - y.count)
    expect(
      rounds.map(({ count }) => count),
      'counts under the lock',
    ).toEqual(rounds.map((_, i) => i + 1))
    for (let i = 1; i < rounds.length; i++) expect(rounds[i].token).toBeGreaterThan(rounds[i - 1].token)

    const won = rounds.filter(({ hasWon }) => hasWon).map(({ number }) => number)
    expect(won.sort(), 'run-once keys').toEqual([...new Set(rounds.map(({ number }) => number))].sort())

    const entries = new Map(rounds.map(({ id, value }) => [id, value])).set('counter', rounds.length)
    for (const { end } of running) expect(end!.entries).toStrictEqual(entries)

    const sequence = [...new Map(workers.flatMap(({ messages }) => messages))].sort(([x], [y]) => x - y)
    expect(sequence.map(([, id]) => id).sort()).toEqual(rounds.map(({ id }) => id).sort())
    const hasLogs = this.#optionsOf(NAMES[0]).log !== undefined
    for (const worker of workers) {
      const first = hasLogs ? 0 : sequence.findIndex(([index]) => index === worker.messages[0][0])
      const end = running.includes(worker) ? sequence.length : first + worker.messages.length
      expect(worker.messages).toEqual(sequence.slice(first, end))
    }
  }

  #start(build: string, name: string): Worker {
    const worker = new Worker(build, { ...this.#optionsOf(name), name })
    this.#all.push(worker)
    return worker
  }
}

/** Starts `tutti serve`. Returns a function that stops it. */
function serve(build: string, flags: Record<string, unknown>): () => Promise<void> {
  const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, `${value}`])
  const child = spawn(process.execPath, [`${build}/dist/src/cli/main.js`, 'serve', 'rolling-upgrade', ...args])
  onTestFinished(() => void child.kill('SIGKILL'))
  const closed = once(child, 'close')
  let output = ''
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', text => {
      output += text
    })
  return async () => {
    child.kill('SIGTERM')
    expect(await closed, output).toEqual([0, null])
  }
}

describe.runIf(hasRelease())(
  `a rolling upgrade from ${PREVIOUS_RELEASE} and back (git history)`,
  { timeout: 300_000 },
  () => {
    test.each(
      casesInCi(
        [
          ['in the default form', { expect: 2 }, false],
          ['with servers', { servers: NAMES.length }, false],
          ['with logs', { expect: 2 }, true],
          ['with servers and logs', { servers: NAMES.length }, true],
        ],
        [0, 3],
      ),
    )('loses nothing %s', async (_, size, hasLogs) => {
      const [network, dir] = [loopback(), temporaryDirectory()]
      const workers = new Workers(buildRelease(), name => ({
        ...network,
        ...size,
        log: hasLogs ? { dir: `${dir}/${name}` } : undefined,
      }))
      await workers.work()
      for (const build of [ROOT, buildRelease()]) await workers.roll(build)
      await workers.expectNoLoss()
    })

    test('loses nothing with tutti serve and its clients', async () => {
      const [network, dir] = [loopback(), temporaryDirectory()]
      const flags = { interface: network.interface, port: network.port, 'failure-timeout-ms': network.failureTimeoutMs }
      const names = ['x', 'y', 'z']
      let starts = 0
      const start = (build: string, name: string) => {
        starts++
        return serve(build, { ...flags, name, log: `${dir}/${name}` })
      }
      const stops = names.map(name => start(buildRelease(), name))
      const clients = new Workers(buildRelease(), () => ({ ...network, voter: false }))
      const voters = new Set<string>()
      async function workUntilAllVote(): Promise<void> {
        while (voters.size < starts) {
          await clients.work()
          for (const voter of clients.running[0].rounds.at(-1)!.voters) voters.add(voter)
        }
      }

      await workUntilAllVote()
      // The servers go first in both directions, so the clients of each build meet the servers of the other one.
      for (const build of [ROOT, buildRelease()]) {
        for (const [i, name] of names.entries()) {
          await stops[i]()
          stops[i] = start(build, name)
          await workUntilAllVote()
        }
        await clients.roll(build)
      }
      await clients.expectNoLoss()
    })
  },
)
