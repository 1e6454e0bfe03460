// @module-tag slow

import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { verifyProof } from 'tutti'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { killAll, ownGroup, PipeProcess, runTutti } from '../../cli/pipe-process.js'
import { SOAK } from '../../tier.js'

let dir: string
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'tutti-byzantine-'))
})
afterEach(() => {
  killAll()
  rmSync(dir, { recursive: true, force: true, maxRetries: 5 })
})

async function start(name: string, args: readonly string[]): Promise<PipeProcess> {
  const member = new PipeProcess(name, [...args, '--key', join(dir, `${name}.key`), '--members', dir])
  await member.first('view')
  return member
}

let lastId = 0

/** Resolves with the texts once the senders have delivered them. */
async function send(senders: readonly PipeProcess[], count: number): Promise<string[]> {
  const texts = senders.flatMap(sender =>
    Array.from({ length: count }, () => {
      const text = String(++lastId).padEnd(300, '.')
      sender.send(text, String(lastId))
      return text
    }),
  )
  await Promise.all(senders.map(sender => sender.until(() => sender.unanswered === 0)))
  return texts
}

async function expectOneSequence(members: readonly PipeProcess[], texts: readonly string[]): Promise<void> {
  await Promise.all(members.map(member => member.until(() => member.of('message').length >= texts.length)))
  const [first, ...others] = members.map(member => member.of('message').map(({ data }) => data))
  expect(first.toSorted()).toEqual(texts.toSorted())
  for (const other of others) expect(other).toEqual(first)
}

test('tutti key writes a private file, and never overwrites a key', async () => {
  expect(await runTutti(['key', 'a', '--dir', dir])).toMatchObject({ code: 0, stdout: `${dir}/a.key\n${dir}/a.pub\n` })
  expect(statSync(join(dir, 'a.key')).mode & 0o077).toBe(0)
  expect(() => writeKeyPairs(dir, ['b', 'a'])).toThrow('never overwritten')
  expect(() => writeKeyPairs(dir, ['../b'])).toThrow('name of a file')
  expect(writeKeyPairs(dir, ['b'])).toHaveLength(2)
})

describe('real processes', () => {
  const cases = [4, 7].flatMap(size => ['silent', 'killed', 'equivocating'].map(fault => [size, fault] as const))

  test.each(cases.filter(([size]) => SOAK || size === 4))(
    '%i members with 5 percent loss deliver one sequence while the primary is %s',
    async (size, fault) => {
      const names = [...'abcdefg'.slice(0, size)]
      writeKeyPairs(dir, names)
      // The first primary must keep its role until the fault begins.
      const timeoutMs = fault === 'equivocating' ? '3000' : '700'
      const args = [...ownGroup(), '--faults', 'loss=0.05', '--expect', String(size), '--round-timeout-ms', timeoutMs]
      const honest = await Promise.all(names.map(name => start(name, args)))
      const [primary, ...successors] = honest.splice(0, (size - 1) / 3)
      const texts = await send(honest, 5)
      if (fault === 'equivocating') {
        const twin = await start('a', [...args, '--twin'])
        while (honest.some(member => member.of('faulty').length === 0)) texts.push(...(await send([primary, twin], 1)))
        const { proof } = honest[0].of('faulty')[0]
        expect(verifyProof(proof, readFileSync(join(dir, 'a.pub')))).toBe(true)
        writeFileSync(join(dir, 'proof.json'), JSON.stringify({ ...proof, member: size === 4 ? 'a' : 'b' }))
        expect((await runTutti(['key', '--verify', join(dir, 'proof.json'), '--dir', dir])).code).toBe(
          size === 4 ? 0 : 1,
        )
      } else for (const member of [primary, ...successors]) member.kill(fault === 'silent' ? 'SIGSTOP' : 'SIGKILL')
      for (let i = 0; i < 3; i++) texts.push(...(await send(honest, 30)))
      await expectOneSequence(honest, texts)
      for (const { events } of honest)
        expect(events.filter(({ event, member }) => event === 'faulty' && member !== 'a')).toEqual([])
    },
  )

  test('tutti state and tutti top show a member that is down, and tutti reform refuses the group', async () => {
    writeKeyPairs(dir, [...'abcd'])
    const args = ownGroup()
    await Promise.all([...'abc'].map(name => start(name, args)))
    const [state, top, reform] = await Promise.all(['state', 'top', 'reform'].map(name => runTutti([name, ...args])))
    for (const { stdout } of [state, top]) expect(stdout).toContain('d is down; one more fault would stop the group')
    expect(reform.stderr).toContain('is a Byzantine group')
    expect((await runTutti(['state', ...args, '--verify'])).stderr).toContain('--verify cannot read')
  })

  test('members with logs and without multicast recover from kill -9 of all', async () => {
    const names = [...'abcd']
    writeKeyPairs(dir, names)
    const networks = names.map(() => ownGroup())
    const peers = networks.map(args => `127.0.0.1:${args.at(-1)}`).join()
    const startAll = () =>
      Promise.all(
        names.map((name, i) =>
          start(name, ['ledger', ...networks[i].slice(1), '--peers', peers, '--log', join(dir, name)]),
        ),
      )
    const before = await startAll()
    const texts = await send(before, 20)
    killAll()
    await Promise.all(before.map(({ ended }) => ended))
    const after = await startAll()
    await expectOneSequence(after, [...texts, ...(await send(after, 5))])
    expect(after[0].of('message')[0].replay).toBe(true)
    expect(await Promise.all(after.map(member => member.leave()))).toEqual([0, 0, 0, 0])
    expect((await runTutti(['log', join(dir, 'a')])).stdout).toMatch(/Byzantine group.*intact/s)
  })

  test('tutti demo byzantine ends with equal digests and a proof', async () => {
    const { code, stdout } = await runTutti(['demo', 'byzantine', '--json'])
    expect([code, JSON.parse(stdout)]).toMatchObject([0, { held: true, proof: { member: 'bass' } }])
  })
})

test('a pipe reports the health after its view, and when a member is down', async () => {
  const names = ['east', 'north', 'south', 'west']
  writeKeyPairs(dir, names)
  const args = [...ownGroup(), '--expect', '4']
  const [east, , , west] = await Promise.all(names.map(name => start(name, args)))
  const first = await east.first('health')
  expect(first).toMatchObject({ faultsMax: 1, members: names.map(name => ({ name })) })
  expect(first.n).toBeGreaterThan(east.of('view')[0].n)
  west.kill('SIGKILL')
  await expect
    .poll(() => east.of('health').at(-1))
    .toMatchObject({ faultsLeft: 0, members: [{}, {}, {}, { name: 'west', condition: 'down' }] })
})
