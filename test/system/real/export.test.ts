// @module-tag slow

import { execFileSync } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { join } from 'tutti'
import { exportTo } from 'tutti/export'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { loopback, temporaryDirectory } from '../../compat/loopback.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { type Example, examples, killExamples } from '../examples/example.js'
import { DUPLICATE_WINDOW_MS, isInstalled, nats, RunningServer, redis } from './export-servers.js'

/** Exports with the real servers, and the examples of the guide as they are. */

afterEach(killExamples)

/** A process that runs an example. It prints `members: …` for each view, and `sender: text` for each message. */
class Member {
  readonly name: string
  readonly #example: Example

  constructor(name: string, example: Example) {
    this.name = name
    this.#example = example
  }

  get view(): string[] {
    return (
      this.#lines(/^members: (.*)\n/gm)
        .at(-1)
        ?.split(', ') ?? []
    )
  }

  get received(): string[] {
    return this.#lines(/^[abc]: (.*)\n/gm)
  }

  type(lines: readonly string[]): void {
    this.#example.type(lines.join('\n'))
  }

  async sees(members: number): Promise<void> {
    await expect.poll(() => this.view).toHaveLength(members)
  }

  kill(): Promise<unknown> {
    return this.#example.kill()
  }

  end(): Promise<unknown> {
    return this.#example.end()
  }

  #lines(pattern: RegExp): string[] {
    return [...this.#example.output.matchAll(pattern)].map(([, text]) => text)
  }
}

/** Messages that each member sends between two crashes. */
const MESSAGES = 120

/** A log is trimmed only if the application's state replaces its messages. */
const NO_STATE = { snapshot: () => '', restore() {} }

describe.each([redis, nats])('$program', server => {
  const isMissing = !isInstalled(server)
  describe.skipIf(isMissing)(isMissing ? `(skipped: ${server.program} is not installed)` : 'as the stream', () => {
    let host: RunningServer
    beforeAll(async () => {
      host = await RunningServer.start(server)
    })
    afterAll(() => host.stop())

    test('has each message once and in order, although two exporters are killed', async () => {
      const run = examples({ env: { [server.variable]: host.url } })
      const members = new Map<string, Member>()
      const start = (name: string) => {
        const member = new Member(name, run(server.example, name))
        members.set(name, member)
        return member
      }
      await Promise.all(['a', 'b', 'c'].map(name => start(name).sees(3)))
      const bystander = members.get(members.get('a')!.view[2])!
      for (const round of [1, 2]) {
        const before = bystander.received.length
        for (const member of members.values())
          member.type(Array.from({ length: MESSAGES }, (_, i) => `${member.name} ${round} ${i}`))
        const count = () => bystander.received.length - before
        await expect.poll(count).toBeGreaterThan(MESSAGES)
        const [leader] = bystander.view
        await members.get(leader)!.kill()
        await bystander.sees(2)
        await start(leader).sees(3)
      }
      const others = [...members.values()].filter(member => member !== bystander)
      expect(await Promise.all(others.map(member => member.end()))).toEqual([0, 0])
      expect(await bystander.end()).toBe(0)

      const client = await server.connect(host.url)
      const stored = await client.read()
      await client.close()
      expect(stored.length).toBeGreaterThan(3 * MESSAGES)
      expect(stored).toEqual(bystander.received)
    })

    test('has a message when the members have ended', async () => {
      const run = examples({ env: { [server.variable]: host.url } })
      const programs = ['a', 'b', 'c'].map(name => run(server.example, name))
      const members = programs.map((program, i) => new Member('abc'[i], program))
      await Promise.all(members.map(member => member.sees(3)))
      members[0].type(['3 apples'])
      // A member that left before the message would take the quorum with it.
      await expect.poll(() => members[1].received).toEqual(['3 apples'])
      expect(await Promise.all(members.map(member => member.end()))).toEqual([0, 0, 0])
      const client = await server.connect(host.url)
      expect((await client.read()).at(-1)).toBe('3 apples')
      await client.close()
      expectShown('docs/integrations/export.md', 'order', programs[1].output)
      if (server !== redis) return
      const args = `-u redis://${host.url} --no-raw XREVRANGE orders + - COUNT 1`.split(' ')
      expectShown('docs/integrations/export.md', 'entry', execFileSync('redis-cli', args, { encoding: 'utf8' }))
    })

    test('gets 40 MB from the history after an outage, checkpoints and a restart', async () => {
      const own = await RunningServer.start(server)
      onTestFinished(() => own.stop())
      const options = { ...loopback(), name: 'a', servers: 1, log: { dir: temporaryDirectory() }, state: NO_STATE }
      const texts = Array.from({ length: 400 }, (_, i) => `${i}`.padEnd(100_000))
      const client = await server.connect(own.url)
      await client.stream.last()
      own.signal('SIGSTOP')
      {
        await using group = (await join('orders', options)).on('message', () => {})
        await exportTo(group, client.stream).on('failed', () => {}).ready
        for (const [i, text] of texts.entries()) {
          await group.send(text)
          if (i === 50 || i === 60) await group.checkpoint()
        }
        await group.checkpoint()
      }
      own.signal('SIGCONT')
      await using group = (await join('orders', options)).on('message', () => {})
      await exportTo(group, client.stream).flush()
      expect((await client.read()).map(Number)).toEqual(texts.map(Number))
      await client.close()
    })

    test('refuses a copy of a message, however late it comes', async () => {
      const clients = await Promise.all([server.connect(host.url), server.connect(host.url)])
      const [first, second] = clients.map(({ stream }) => stream)
      const before = (await clients[0].read()).length
      const last = await first.last()
      expect(await second.last()).toBe(last)
      const messages = Array.from({ length: 6 }, (_, i) => {
        const token = last + 1n + BigInt(i)
        return { token, from: 'a', data: Buffer.from(`${i}`) }
      })
      expect(await first.append(messages.slice(0, 3))).toBe(3)
      // The server has forgotten the IDs of the messages then.
      await sleep(5 * DUPLICATE_WINDOW_MS)
      expect(await second.append(messages.slice(0, 3))).toBe(0)
      expect(await second.last()).toBe(last + 3n)
      expect(await second.append(messages.slice(3))).toBe(3)
      await sleep(5 * DUPLICATE_WINDOW_MS)
      expect(await first.append(messages.slice(3))).toBe(0)
      expect(await first.last()).toBe(last + 6n)
      expect((await clients[1].read()).slice(before)).toEqual(['0', '1', '2', '3', '4', '5'])
      for (const client of clients) await client.close()
    })

    test('loses no message if two members write at the same time', async () => {
      const clients = await Promise.all(Array.from({ length: 3 }, () => server.connect(host.url)))
      const before = (await clients[0].read()).length
      const last = await clients[0].stream.last()
      const texts = Array.from({ length: 600 }, (_, i) => `${i}`)
      const messages = texts.map((text, i) => ({ token: last + 1n + BigInt(i), from: 'a', data: Buffer.from(text) }))
      await Promise.all(
        clients.map(async ({ stream }, i) => {
          for (;;) {
            const done = Number((await stream.last()) - last)
            if (done === messages.length) return
            await stream.append(messages.slice(done, done + 10 + 7 * i))
          }
        }),
      )
      expect((await clients[0].read()).slice(before)).toEqual(texts)
      for (const client of clients) await client.close()
    })
  })
})
