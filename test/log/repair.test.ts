// @module-tag slow

import { mkdtemp, readdir, readFile, rename, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { killAll, ownGroup, PipeProcess, runTutti } from '../cli/pipe-process.js'

let folder: string
let group: string[]
const dirOf = (name: string) => join(folder, name)
const start = (name: string, ...more: string[]) =>
  new PipeProcess(name, [...group, '--log', dirOf(name), '--sync', 'always', ...more])
const textsOf = (member: PipeProcess) => member.of('message').map(({ data }) => data)

beforeEach(async () => {
  folder = await mkdtemp(join(tmpdir(), 'tutti-repair-'))
  group = ownGroup()
})

afterEach(async () => {
  killAll()
  await rm(folder, { recursive: true })
})

async function kill(...members: PipeProcess[]): Promise<void> {
  for (const member of members) member.kill('SIGKILL')
  await Promise.all(members.map(({ ended }) => ended))
}

describe('tutti log', () => {
  it('--reform continues a group of which only one log is left', async () => {
    const members = ['a', 'b', 'c'].map(name => start(name, '--expect', '3'))
    members[0].send('one', '1', { durable: true })
    await members[0].until(() => members[0].of('sent').length === 1)
    expect(await runTutti(['log', dirOf('a'), '--reform'])).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/ERR_TUTTI_LOG_LOCKED/),
    })
    await kill(...members)
    for (const name of ['b', 'c']) await rm(dirOf(name), { recursive: true })

    const { code, stdout } = await runTutti(['log', dirOf('a'), '--reform'])
    expect(stdout.replaceAll('\n', ' ')).toMatch(
      /^The next start of a re-forms .* up to index 1. Start it before [bc], [bc]: /,
    )
    expect(code).toBe(0)
    const again = start('a')
    again.send('two', '2', { durable: true })
    await again.until(() => textsOf(again).length === 2)
    const b = start('b')
    await b.until(() => textsOf(b).length === 2)
    expect([textsOf(again), textsOf(b)]).toEqual([
      ['one', 'two'],
      ['one', 'two'],
    ])
  })

  it('a salvaged log joins no group with whole logs, and continues after --reform', async () => {
    const [a, b, c] = ['a', 'b', 'c'].map(name => start(name, '--expect', '3'))
    for (const [i, text] of ['first', 'second', 'third'].entries()) {
      b.send(text, text, { durable: true })
      await b.until(() => b.of('sent').length > i)
    }
    await b.leave()
    expect((await runTutti(['log', dirOf('b')])).stdout).toContain('index of the last message: 3\n')
    await rename(dirOf('b'), dirOf('damaged'))
    const file = join(dirOf('damaged'), '0000000000000001.seg')
    const bytes = await readFile(file)
    bytes[bytes.indexOf('second')] ^= 1
    await writeFile(file, bytes)
    await runTutti(['log', dirOf('damaged'), '--salvage', dirOf('b')])

    const refusal = expect.stringContaining('--reform')
    expect(await runTutti(['log', dirOf('b'), '--verify'])).toMatchObject({ code: 1, stdout: refusal })
    const refused = start('b')
    await refused.ended
    expect(refused.of('error')).toMatchObject([{ code: 'ERR_TUTTI_LOG_CORRUPT', message: refusal }])
    await runTutti(['log', dirOf('b'), '--reform'])
    const apart = start('b')
    expect(await apart.first('error')).toMatchObject({ code: 'ERR_TUTTI_LINEAGE' })
    await kill(a, c)
    const joiner = start('d')
    await joiner.first('view')
    expect(textsOf(joiner)).toEqual(['first', 'third'])
  })

  it('a pipe that waits for its quorum answers `reform` with the way that works', async () => {
    const members = ['a', 'b', 'c'].map(name => start(name, '--expect', '3'))
    const isWhole = ({ members }: { members: { voter: boolean }[] }) => members.every(({ voter }) => voter)
    await Promise.all(members.map(member => member.until(() => member.of('view').some(isWhole))))
    members[0].command({ op: 'checkpoint', after: 999, data: '' })
    expect(await members[0].first('error')).toMatchObject({ code: 'ERR_TUTTI_COMMAND' })
    await kill(...members)
    const again = start('a')
    again.command({ op: 'reform' })
    expect((await again.first('error')).message).toContain('tutti log DIR --reform')
    expect((await again.first('waiting')).remedy).toContain(`tutti log ${dirOf('a')} --reform`)
  })

  it('--adopt lets a member with another history join', async () => {
    const apart = start('b')
    apart.send('other', '1', { durable: true })
    await apart.until(() => apart.of('sent').length === 1)
    await kill(apart)
    const a = start('a')
    a.send('one', '1', { durable: true })
    await a.until(() => a.of('sent').length === 1)

    const { code, stdout } = await runTutti(['log', dirOf('b'), '--adopt', '--json'])
    expect(code).toBe(0)
    expect(await readdir(JSON.parse(stdout).aside)).toEqual([expect.stringMatching(/\.seg$/)])
    const b = start('b')
    await b.until(() => textsOf(b).length > 0)
    expect(textsOf(b)).toEqual(['one'])
  })
})
