// @module-tag slow

import { type ChildProcess, fork } from 'node:child_process'
import type { JoinOptions } from 'tutti'
import { describe, expect, onTestFinished, test } from 'vitest'
import { SOAK } from '../tier.js'
import { loopback, temporaryDirectory, until } from './loopback.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE, RELEASES, RELEASES_WITH_SERVERS, ROOT, V0_1 } from './release.js'

const NAMES = ['a', 'b', 'c']
const ROUNDS_PER_STAGE = 5

/** A server has sent the message `id`, set the key `id`, counted under a lock, and claimed the run-once key `number`. */
interface Round {
  readonly id: string
  readonly number: number
  readonly value: unknown
  readonly count: number
  readonly token: bigint
  readonly hasWon: boolean
}

interface Report {
  readonly message?: [index: number, id: string]
  readonly round?: Round
  readonly isIdle?: true
  readonly end?: { readonly entries: Map<string, unknown>; readonly lineage: string }
}

class Server {
  readonly messages: [index: number, id: string][] = []
  readonly rounds: Round[] = []
  end: Report['end']
  readonly #child: ChildProcess
  #isIdle = false
  #stderr = ''

  constructor(build: string, options: JoinOptions) {
    this.#child = fork(new URL('./upgrade-server.mjs', import.meta.url), [JSON.stringify(options)], {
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
    }).catch(cause => Promise.reject(new Error(`a server has failed or stalled:\n${this.#stderr}`, { cause })))
  }
}

describe.each(SOAK ? RELEASES : [V0_1, PREVIOUS_RELEASE])('a rolling upgrade from %s (git history)', release => {
  const hasServers = RELEASES_WITH_SERVERS.includes(release)
  const modes = ['without logs', 'with logs', ...(hasServers ? ['with servers and logs'] : [])]

  test.runIf(hasRelease(release)).each(modes)('loses nothing %s', async mode => {
    const logs = mode === 'without logs' ? undefined : temporaryDirectory()
    const options = { ...loopback(), ...(mode.includes('servers') ? { servers: NAMES.length } : { expect: 2 }) }
    const start = (build: string, name: string) =>
      new Server(build, { ...options, name, log: logs ? { dir: `${logs}/${name}` } : undefined })

    const old = NAMES.map(name => start(buildRelease(release), name))
    const running = [...old]
    await Promise.all(running.map(server => server.work()))
    for (const [i, name] of NAMES.entries()) {
      await running[i].leave()
      running[i] = start(ROOT, name)
      await Promise.all(running.map(server => server.work()))
    }
    await Promise.all(running.map(server => server.rest()))
    // With `servers`, the last one to leave has no quorum for a read.
    await Promise.all(running.map(server => server.read()))
    for (const server of running) await server.leave()

    const servers = [...old, ...running]
    expect(new Set(servers.map(({ end }) => end!.lineage)).size, 'lineages').toBe(1)

    const rounds = servers.flatMap(server => server.rounds).sort((x, y) => x.count - y.count)
    expect(
      rounds.map(({ count }) => count),
      'counts under the lock',
    ).toEqual(rounds.map((_, i) => i + 1))
    for (let i = 1; i < rounds.length; i++) expect(rounds[i].token).toBeGreaterThan(rounds[i - 1].token)

    const won = rounds.filter(({ hasWon }) => hasWon).map(({ number }) => number)
    expect(won.sort(), 'run-once keys').toEqual([...new Set(rounds.map(({ number }) => number))].sort())

    const entries = new Map(rounds.map(({ id, value }) => [id, value])).set('counter', rounds.length)
    for (const { end } of running) expect(end!.entries).toStrictEqual(entries)

    const sequence = [...new Map(servers.flatMap(({ messages }) => messages))].sort(([x], [y]) => x - y)
    expect(sequence.map(([, id]) => id).sort()).toEqual(rounds.map(({ id }) => id).sort())
    for (const server of servers) {
      const first = logs ? 0 : sequence.findIndex(([index]) => index === server.messages[0][0])
      const end = running.includes(server) ? sequence.length : first + server.messages.length
      expect(server.messages).toEqual(sequence.slice(first, end))
    }
  })
})
