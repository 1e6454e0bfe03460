// @module-tag slow

import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { afterEach, describe, expect, test } from 'vitest'
import type { PipeProcess } from '../../cli/pipe-process.js'
import { SOAK } from '../../tier.js'
import { Troupe } from '../lab/troupe.js'

/** ROUNDS=200 plays that many groups. */
const ROUNDS = Number(process.env.ROUNDS ?? (SOAK ? 50 : 1))
const NAMES = ['m0', 'm1', 'm2']
const CRASHES = 2
const PAUSE_MS_MAX = 1_000
const TICK_MS = 5
const UNANSWERED_MAX = 50
const LEVELS = ['always', 'interval', 'never']

const pick = <T>(list: readonly T[]): T => list[Math.floor(Math.random() * list.length)]
const pause = () => delay(Math.random() * PAUSE_MS_MAX)

/** Three members with logs, which send durable messages without end. */
class Round {
  readonly troupe = new Troupe({ place: 'loopback', size: NAMES.length })
  /** Kills and restarts, for the report of a failure. */
  readonly story: string[] = []
  readonly #dir = mkdtempSync(join(tmpdir(), 'tutti-restarts-'))
  readonly #sync = pick(LEVELS)
  readonly #startMs = performance.now()

  start(names: readonly string[], more: readonly string[] = []): void {
    this.#tell(`start ${names}`)
    for (const name of names) {
      void sendOn(this.troupe.start(name, ['--log', join(this.#dir, name), '--sync', this.#sync, ...more]))
    }
  }

  async inOneView(): Promise<void> {
    await this.troupe.inOneView()
    this.#tell('one view')
  }

  crash(names: readonly string[]): void {
    this.#tell(`kill ${names}`)
    this.troupe.crash(...names)
  }

  /** Each member sends a last message. Resolves when all members have delivered all of them. */
  async settle(): Promise<void> {
    const { running } = this.troupe
    const last = running.map(member => `${member.id} last`)
    for (const [i, member] of running.entries()) member.send(last[i], last[i], { durable: true })
    const hasAll = (member: PipeProcess) => {
      const texts = new Set(member.of('message').map(({ data }) => data))
      return member.unanswered === 0 && last.every(text => texts.has(text))
    }
    await this.troupe.until('all members deliver the last messages', () => running.every(hasAll), 30)
  }

  async remove(): Promise<void> {
    await this.troupe.remove()
    rmSync(this.#dir, { recursive: true })
  }

  #tell(what: string): void {
    this.story.push(`${Math.round(performance.now() - this.#startMs)} ms: ${what} (${this.#sync})`)
  }
}

const stopped = new WeakSet<PipeProcess>()

async function sendOn(member: PipeProcess): Promise<void> {
  for (let n = 0; !member.hasEnded && !stopped.has(member); await delay(TICK_MS)) {
    while (member.unanswered < UNANSWERED_MAX) {
      const text = `${member.id} ${n++}`
      member.send(text, text, { durable: true })
    }
  }
}

let round: Round | undefined
afterEach(() => round?.remove())

describe('three processes with logs', () => {
  test.each(Array.from({ length: ROUNDS }, (_, i) => i + 1))('keep every durable message, round %i', async () => {
    round = new Round()
    const { troupe, story } = round
    try {
      round.start(NAMES, ['--expect', String(NAMES.length)])
      await round.inOneView()
      for (let crash = 1; crash <= CRASHES; crash++) {
        await pause()
        const victims = NAMES.toSorted(() => Math.random() - 0.5).slice(0, pick([1, 2, 3]))
        round.crash(victims)
        await pause()
        round.start(victims)
        // Some members are killed again while they return.
        if (Math.random() < 0.5) await round.inOneView()
      }
      await pause()
      round.crash(NAMES)
      round.start(NAMES)
      await round.inOneView()
      for (const member of troupe.running) stopped.add(member)
      await round.settle()
    } catch (error) {
      throw new Error(`${story.join('\n')}\n${(error as Error).message}`)
    }
    const histories = troupe.running.map(member => member.of('message').map(({ index, data }) => `${index} ${data}`))
    const texts = troupe.running[0].of('message').map(({ data }) => data)
    expect(histories[0], story.join('\n')).toEqual(texts.map((text, i) => `${i + 1} ${text}`))
    for (const history of histories) expect(history, story.join('\n')).toEqual(histories[0])
    expect(new Set(texts).size, 'a message is there twice').toBe(texts.length)
    const confirmed = troupe.lives.flatMap(member => member.of('sent').map(({ id }) => id))
    const kept = new Set(texts)
    expect(
      confirmed.filter(id => !kept.has(id)),
      story.join('\n'),
    ).toEqual([])
    expect(confirmed.length).toBeGreaterThan(0)
  })
})
