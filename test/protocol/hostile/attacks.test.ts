// @module-tag slow

import { existsSync, readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { ownGroup, type PipeProcess, runTutti } from '../../cli/pipe-process.js'
import { Troupe } from '../../system/lab/troupe.js'
import { SOAK } from '../../tier.js'
import { refinished } from '../../wire/reference.js'
import type { Attack } from './attack.js'
import { Attacker } from './attacker.js'
import { floods } from './floods.js'
import { forgeries } from './forgeries.js'
import { joiners } from './joiners.js'

const ATTACK_MS = SOAK ? 4_000 : 1_500
/**
 * A process has 90 MB without an attack. The longest control message that it accepts has 400,000 fields, which take 60 MB as objects until V8
 * collects them, and it can be decoded several times before that.
 */
const MEMORY_BYTES_MAX = 400_000_000
/** How many bytes an address receives for each byte that it has sent, as long as it has echoed no invitation. */
const RETURN_MAX = 10
/** More attacks at the same time would overload a machine with two cores. */
const CONCURRENT = 2
const SECRET = 'a secret for tests of closed groups'

describe.each([
  ['open', withstand],
  ['closed', ignore],
] as const)('three members under traffic, %s', { timeout: 120_000 }, (kind, play) => {
  const attacks = [...forgeries, ...floods, ...joiners].filter(({ sample }) => SOAK || sample === kind)
  for (let at = 0; at < attacks.length; at += CONCURRENT) {
    describe(`part ${at / CONCURRENT + 1}`, () => {
      for (const attack of attacks.slice(at, at + CONCURRENT)) it.concurrent(attack.name, () => play(attack))
    })
  }
})

/** Plays an attack on a closed group, and then replays its packets to a new member. Only the counts of drops may show it. */
async function ignore(attack: Attack): Promise<void> {
  const { lossPercent, isEarly = false } = attack
  const troupe = new Troupe({ place: 'loopback', size: 3, lossPercent, deliveriesPerSecond: 2_000, secret: SECRET })
  const attacker = await Attacker.open(troupe.address, SECRET)
  try {
    const assembled = troupe.assemble()
    await (isEarly ? during(assembled, endMs => attack.run(attacker, endMs)) : assembled)
    troupe.send()
    await attacker.knows(3)
    const members = troupe.running
    const disturbances = () =>
      members.map(member => ['view', 'blocked', 'excluded', 'error'].flatMap(kind => member.of(kind)))
    const before = disturbances()
    const delivered = members.map(member => member.of('message').length)
    await attack.run(attacker, performance.now() + ATTACK_MS)
    for (const [i, member] of members.entries()) expect(member.of('message').length).toBeGreaterThan(delivered[i])
    troupe.stopSending()
    await troupe.allDeliverAll()
    expect(disturbances()).toEqual(before)
    for (const member of members) expect(await refusedBy(member)).toBeGreaterThan(0)

    const recording = [...attacker.captured]
    const newcomer = troupe.start('newcomer')
    let next = 0
    await during(troupe.allDeliverAll(), endMs =>
      attacker.repeat(1_000, endMs, () => attacker.send([recording[next++ % recording.length]])),
    )
    attacker.close()
    expect(await refusedBy(newcomer)).toBeGreaterThan(0)
    expect(new Set(newcomer.of('view').map(view => view.members.length))).toEqual(new Set([4]))
    expect(troupe.exclusions).toBe(0)
    expect(Buffer.concat(attacker.captured).toString('latin1')).not.toMatch(/newcomer|x{16}|the last one/)
    await expectUnharmed(troupe, attacker)
  } finally {
    attacker.close()
    await troupe.remove()
  }
}

/** Repeats `act` until `work` has ended, so that the work cannot simply outlast it. */
async function during(work: Promise<void>, act: (endMs: number) => Promise<void>): Promise<void> {
  let isOver = false
  const repeat = async () => {
    while (!isOver) await act(performance.now() + 250)
  }
  const end = () => {
    isOver = true
  }
  await Promise.all([work.finally(end), repeat()])
}

async function refusedBy(member: PipeProcess): Promise<number> {
  const { secret = 0, forged = 0, replayed = 0, unproven = 0 } = (await member.stats()).dropped
  return secret + forged + replayed + unproven
}

async function expectUnharmed(troupe: Troupe, attacker: Attacker): Promise<void> {
  expect(Math.max(...troupe.running.map(peakBytes))).toBeLessThan(MEMORY_BYTES_MAX)
  expect(Math.max(0, ...attacker.returns)).toBeLessThanOrEqual(RETURN_MAX)
  expect(await troupe.faults()).toEqual([])
}

/** Plays an attack. Afterwards the group must deliver all messages, also those of a new member, and have broken no promise. */
async function withstand(attack: Attack): Promise<void> {
  const { lossPercent, isEarly = false, fillsWindows = false } = attack
  const troupe = new Troupe({ place: 'loopback', size: 3, lossPercent, deliveriesPerSecond: 2_000 })
  const attacker = await Attacker.open(troupe.address)
  try {
    const early = isEarly ? attack.run(attacker, performance.now() + ATTACK_MS) : undefined
    await troupe.assemble()
    troupe.send()
    await attacker.knows(3)
    await (early ?? attack.run(attacker, performance.now() + ATTACK_MS))
    if (fillsWindows) await fillWindows(troupe.running)
    attacker.close()
    troupe.stopSending()
    await troupe.allDeliverAll()
    troupe.start('newcomer')
    await troupe.allDeliverAll()
    await expectUnharmed(troupe, attacker)
  } finally {
    attacker.close()
    await troupe.remove()
  }
}

/** Sends more than a window. The members name the attacker as the one for which they wait. */
async function fillWindows(members: readonly PipeProcess[]): Promise<void> {
  const large = 'x'.repeat(60_000)
  for (const member of members) for (let i = 0; i < 100; i++) member.send(large, `large ${i}`)
  const isBlocked = (member: PipeProcess) =>
    member.of('blocked').some(({ reason, waiting }) => reason === 'window' && waiting.includes('mute'))
  await Promise.all(members.map(member => member.until(() => isBlocked(member))))
}

/** The most memory that a process has had. Only Linux states it. */
function peakBytes({ pid }: PipeProcess): number {
  const file = `/proc/${pid}/status`
  return existsSync(file) ? 1_024 * Number(/VmHWM:\s*(\d+)/.exec(readFileSync(file, 'utf8'))![1]) : 0
}

// Only a secret could prove that an answer comes from the group.
describe('a process that joins fails with an error', { timeout: 60_000 }, () => {
  it('after a forged refusal, whose text cannot control the terminal', async () => {
    const reason = 'forged \u001b]0;title\u0007'
    const { code, stdout, stderr } = await joinUnder((attacker, incarnation) =>
      attacker.control({ refuse: { incarnation, code: 'ERR_TUTTI_NAME', reason } }),
    )
    expect(code).toBe(1)
    expect(stderr).toContain('forged')
    expect(stdout + stderr).not.toContain('\u001b')
  })

  it('after a forged packet of another protocol version', async () => {
    const { code, stderr } = await joinUnder(attacker => {
      const [packet] = attacker.write({ hail: {} })
      packet[2]++
      attacker.send([refinished(packet)])
    })
    expect(code).toBe(1)
    expect(stderr).toContain('ERR_TUTTI_VERSION')
  })
})

/** Starts a process that joins a group, and answers its requests. */
async function joinUnder(answer: (attacker: Attacker, incarnation: Uint8Array) => void) {
  const [group, ...where] = ownGroup()
  const attacker = await Attacker.open({ group, port: Number(where.at(-1)) })
  attacker.onControl = ({ body: { join } }) => join && answer(attacker, join.member!.incarnation!)
  const ended = await runTutti(['pipe', group, ...where, '--name', 'joiner'])
  attacker.close()
  return ended
}
