// @module-tag soak

import { cpSync, mkdirSync } from 'node:fs'
import { afterEach, expect, test } from 'vitest'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { killAll, ownGroup, PipeProcess, runTutti } from '../../cli/pipe-process.js'
import { temporaryDirectory } from '../../compat/loopback.js'

afterEach(killAll)

/** Members whose program keeps the texts of all messages as its state, and writes without a pause. */
class Deployment {
  readonly dir = temporaryDirectory()
  readonly network = ownGroup()
  readonly running = new Map<string, PipeProcess>()
  readonly confirmed: string[] = []
  isWriting = true
  /** The directory with the public keys of the current members. */
  list = `${this.dir}/list-0`
  /** By name: the directory with its current key and its log. */
  readonly homes = new Map<string, string>()
  readonly #texts = new Map<PipeProcess, string[]>()
  #lists = 0
  #writes = 0

  /** Makes the next list, with new keys for these members. */
  rekey(...names: string[]): void {
    const next = `${this.dir}/list-${++this.#lists}`
    mkdirSync(next)
    for (const name of names) {
      this.homes.set(name, `${this.dir}/${name}-${this.#lists}`)
      writeKeyPairs(this.homes.get(name)!, [name])
    }
    for (const [name, home] of this.homes) cpSync(`${home}/${name}.pub`, `${next}/${name}.pub`)
    this.list = next
  }

  keyOf(name: string, homes = this.homes): string[] {
    return ['--key', `${homes.get(name)}/${name}.key`]
  }

  spawn(name: string, flags: string[], homes = this.homes, list = this.list): PipeProcess {
    const member = new PipeProcess(name, [
      ...this.network,
      ...this.keyOf(name, homes),
      '--members',
      list,
      '--state',
      ...flags,
    ])
    this.#texts.set(member, [])
    const write = (): void => {
      const text = `${name} ${++this.#writes}`
      if (this.isWriting) member.send(text, text)
    }
    member.on('event', ({ event, data, id, request, n }) => {
      const texts = this.textsOf(member)
      if (event === 'restore') this.#texts.set(member, JSON.parse(data))
      else if (event === 'message') texts.push(data)
      else if (event === 'snapshot') member.command({ op: 'snapshot', request, after: n, data: JSON.stringify(texts) })
      else if (event === 'view' && member.of('view').length === 1) write()
      else if (event === 'sent') {
        this.confirmed.push(id)
        setTimeout(write, 20)
      }
    })
    return member
  }

  async start(names: string, ...flags: string[]): Promise<void> {
    for (const name of names)
      this.running.set(name, this.spawn(name, ['--log', `${this.homes.get(name)}/log`, ...flags]))
    await Promise.all([...names].map(name => this.running.get(name)!.first('sent')))
  }

  textsOf(member: PipeProcess): string[] {
    return this.#texts.get(member)!
  }

  reconfigure(signers: string, homes: Map<string, string>, list = this.list) {
    const keys = [...signers].flatMap(name => this.keyOf(name, homes))
    return runTutti(['reconfigure', ...this.network, '--members', list, ...keys, '--json'])
  }
}

test('under writes, all four keys are replaced and the group grows to seven; the old keys then have no effect', {
  timeout: 240_000,
}, async () => {
  const group = new Deployment()
  group.rekey(...'abcd')
  const [oldHomes, oldList] = [new Map(group.homes), group.list]
  await group.start('abcd')
  for (const name of 'abcd') {
    const [homes, old] = [new Map(group.homes), group.running.get(name)!]
    const others = 'abcd'.replace(name, '')
    group.rekey(name)
    if (name === 'a') expect(await group.reconfigure(others, homes)).toMatchObject({ code: 0 })
    else {
      for (const each of others) group.running.get(each)!.command({ op: 'reconfigure', members: group.list, id: name })
      const bystander = group.running.get(others[0])!
      await bystander.until(() => bystander.of('reconfigured').some(({ id }) => id === name))
    }
    await group.start(name)
    await old.until(() => old.of('error').some(({ code }) => code === 'ERR_TUTTI_REMOVED'))
    await old.ended
  }
  const homes = new Map(group.homes)
  group.rekey(...'efg')
  const newcomers = group.start('efg', '--first-start')
  expect(await group.reconfigure('abc', homes)).toMatchObject({
    code: 0,
    stdout: '{"members":["a","b","c","d","e","f","g"]}\n',
  })
  await newcomers

  const returned = group.spawn('a', ['--log', `${oldHomes.get('a')}/log`], oldHomes, oldList)
  const thief = group.spawn('b', ['--log', `${group.dir}/stolen`, '--twin'], oldHomes, oldList)
  for (const member of [returned, thief]) member.send('by an old key', 'old')
  const refused = await group.reconfigure('abc', oldHomes, oldList)
  expect(refused).toMatchObject({ code: 1, stderr: expect.stringContaining('not that of a current member') })
  for (const member of [returned, thief]) {
    await member.ended
    expect(member.of('error').map(({ code }) => code)).toContain('ERR_TUTTI_REMOVED')
  }

  // With k = 2, five members go on.
  for (const name of 'ab') group.running.get(name)!.kill('SIGKILL')
  const survivors = [...'cdefg'].map(name => group.running.get(name)!)
  const before = group.confirmed.length
  await expect.poll(() => group.confirmed.length).toBeGreaterThan(before + 20)
  group.isWriting = false
  await Promise.all(survivors.map(member => member.until(() => member.unanswered === 0)))
  await expect.poll(() => new Set(survivors.map(member => String(group.textsOf(member)))).size).toBe(1)
  const texts = new Set(group.textsOf(survivors[4]))
  expect(texts.size).toBe(group.textsOf(survivors[4]).length)
  expect(group.confirmed.filter(text => !texts.has(text))).toEqual([])
  expect(texts).not.toContain('by an old key')
  for (const member of survivors) {
    expect(member.of('view').at(-1).id).toBe(6)
    expect([...member.of('error'), ...member.of('faulty')]).toEqual([])
  }
})
