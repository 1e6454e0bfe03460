// @module-tag slow

import { text } from 'node:stream/consumers'
import { type Channel, type JoinOptions, openGroup } from 'tutti'
import { describe, expect, test } from 'vitest'
import { loadRelease } from '../../src/sim/release.js'
import { BYZANTINE, HERE, THERE } from '../setup/namesakes.js'
import { World } from '../setup/world.js'
import { allowWarnings, FAULT_WARNINGS } from '../warnings/warnings.js'
import { buildRelease, hasRelease, PREVIOUS_RELEASE } from './release.js'

allowWarnings(...FAULT_WARNINGS)

/** The member d has the other channel with the same tag. */
const NAMES = [...'abcd']
const LONG = 'x'.repeat(3_000)

const FORMS: Record<string, (name: string) => JoinOptions> = {
  'by default': () => ({ expect: 3 }),
  'with logs': () => ({ servers: 4, log: { dir: 'log' } }),
  'in a Byzantine group': name => ({ ...BYZANTINE(name), log: { dir: 'log' } }),
}

class Rooms extends World {
  /** The members that run the release. */
  readonly old = new Set<string>()
  readonly #form: string
  readonly #channels: Record<string, Channel> = {}
  /** By member: what it has got since the last exchange. */
  #got: Record<string, string[]> = {}

  constructor(form: string) {
    super({ seed: 1 })
    this.#form = form
  }

  get isByzantine(): boolean {
    return this.#form.includes('Byzantine')
  }

  async enter(name: string, open: typeof openGroup): Promise<void> {
    if (open === openGroup) this.old.delete(name)
    else this.old.add(name)
    const group = await this.spawn(name, FORMS[this.#form](name), open)
    const channel = group.channel(name === 'd' ? THERE : HERE)
    const note = (what: string) => `${this.#got[name].push(what)}`
    this.#channels[name] = channel.on('message', ({ index, length }) => note(`message ${index} of ${length}`))
    if (this.isByzantine) return
    channel.on('told', () => note('tell'))
    channel.on('request', request => request.reply(note('ask')))
    channel.on('stream', async stream => note(await text(stream)))
    await channel.answer(() => note('call'))
  }

  async replace(name: string, open: typeof openGroup): Promise<void> {
    await this.leave(name)
    await this.until(this.enter(name, open))
    await this.run(3_000)
  }

  /** One member uses its channel in every way. Returns what the others have got. */
  async exchange(from: string): Promise<Record<string, string[]>> {
    const channel = this.#channels[from]
    const others = NAMES.filter(name => name !== from)
    this.#got = Object.fromEntries(NAMES.map(name => [name, []]))
    const calls: Promise<unknown>[] = ['short', LONG].map(data => channel.send(data, { order: 'total' }))
    if (!this.isByzantine) {
      for (const to of others) calls.push(channel.tell(to, LONG), channel.ask(to, LONG).catch(unlessRefused))
      calls.push(channel.call('who?', { answer: 'all' }))
      calls.push(new Promise(done => channel.createWriteStream().end('stream', () => done(null))))
    }
    await this.until(Promise.all(calls))
    await this.run(500)
    return Object.fromEntries(others.map(name => [name, this.#got[name].sort()]))
  }

  /** The channel works from each of its members. Between two upgraded members, it is kept apart as far as it can be. */
  async expectWorking(): Promise<void> {
    for (const from of 'abc') {
      const { d: strays, ...got } = await this.exchange(from)
      const [first, second] = Object.values(got)
      const kinds = this.isByzantine ? ['message', 'message'] : ['ask', 'call', 'message', 'message', 'stream', 'tell']
      expect(first.map(each => each.split(' ')[0])).toEqual(kinds)
      expect(second).toEqual(first)
      if (this.old.has(from) || this.old.has('d')) expect(strays).toEqual(first)
      else if (this.isByzantine || this.old.size === 0) expect(strays).toEqual([])
      else expect(strays).toEqual(first.filter(each => each !== 'call'))
    }
    const drops = Object.values(this.groups).flatMap(group => Object.keys(group.stats().dropped))
    expect(drops.filter(cause => cause === 'malformed' || cause === 'message')).toEqual([])
  }
}

function unlessRefused(error: { code: string }): void {
  expect(error.code).toBe('ERR_TUTTI_NO_LISTENER')
}

describe.runIf(hasRelease())(`channels beside members of ${PREVIOUS_RELEASE} (git history)`, () => {
  test.each(Object.keys(FORMS))('work during an upgrade and on the way back, and are apart between: %s', async form => {
    const { openGroup: older } = await loadRelease(buildRelease())
    const rooms = new Rooms(form)
    await rooms.until(Promise.all(NAMES.map(name => rooms.enter(name, older))))
    await rooms.run(3_000)
    for (const open of [openGroup, older])
      for (const name of 'dbac') {
        await rooms.replace(name, open)
        await rooms.expectWorking()
      }
  })
})
