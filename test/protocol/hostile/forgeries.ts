import { randomInt } from 'node:crypto'
import { VERSION } from '../../../src/wire/header.js'
import { RELEASE } from '../../../src/wire/release.js'
import { refinished } from '../../wire/reference.js'
import { type Attack, invented, RANKS } from './attack.js'
import type { Attacker } from './attacker.js'
import { joined } from './forge.js'

/** Attacks with packets in the name of members. */
export const forgeries: readonly Attack[] = [
  {
    // The requests to join cause view changes, so that the members vote while the forged decisions arrive.
    name: 'forged decisions during view changes',
    async run(attacker, endMs) {
      const into = invented(0)
      attacker.onControl = ({ body: { invite, accept }, from, tag, rank }) => {
        if (invite) attacker.echo(invite, from)
        const value = accept?.value
        if (!value?.next) return
        const next = { ...value.next, members: value.next.members?.slice(0, 1) }
        attacker.control({ decide: { value: { ...value, next }, settled: true } }, { tag, rank })
      }
      await attacker.repeat(20, endMs, i => {
        if (i % 10 === 0) attacker.join(`invented ${i}`, invented(i))
        const cut = RANKS.map(rank => attacker.next(rank))
        for (const rank of RANKS) attacker.control({ decide: { value: { cut, into } } }, { tag: attacker.tag, rank })
      })
    },
  },
  {
    name: 'an invitation into a group that does not exist, and then a refusal',
    sample: 'closed',
    async run(attacker, endMs) {
      const lineage = Buffer.from('0000000000000001', 'hex')
      attacker.onControl = ({ body: { join }, from }) => {
        if (!join) return
        attacker.control(
          { invite: { nonce: 7, lineage, release: RELEASE, padding: new Uint8Array(1_338) } },
          { partBytes: 1_400 },
          from,
        )
        attacker.control({ refuse: { incarnation: join.member!.incarnation, code: 'ERR_TUTTI_NAME' } }, {}, from)
      }
      await attacker.repeat(4, endMs, () => attacker.control({ hail: { lineage, canDecide: true, view: 1 } }))
    },
  },
  {
    name: 'ballots with rising rounds',
    async run(attacker, endMs) {
      const step = 2 ** 20 - 2
      await attacker.repeat(2_000, endMs, i => {
        const rank = i % RANKS.length
        const ballot = Math.min(2 ** 36, (1 + i) * step) * 65_536 + rank
        const bodies = [{ outbid: { ballot } }, { prepare: { ballot } }, { promise: { ballot, received: [1, 1, 1] } }]
        attacker.control(bodies[randomInt(bodies.length)], { tag: attacker.tag, rank })
      })
    },
  },
  {
    name: 'forged messages, alone and behind other packets',
    sample: 'open',
    async run(attacker, endMs) {
      await attacker.repeat(100, endMs, i => {
        const rank = i % RANKS.length
        const forged = attacker.data(rank, 'forged', randomInt(3))
        const old = attacker.captured[randomInt(attacker.captured.length)]
        attacker.send([forged, joined(old, forged), joined(refinished(old), forged)])
        const receiver = attacker.members.get((rank + 1) % RANKS.length)
        attacker.send([joined(forged, attacker.data(rank, 'more', 1))], receiver?.from)
      })
    },
  },
  {
    // A sender that believes them releases packets that other members still miss.
    name: 'forged acknowledgements',
    sample: 'open',
    lossPercent: 5,
    async run(attacker, endMs) {
      await attacker.repeat(400, endMs, i => {
        const rank = i % RANKS.length
        const last = attacker.next(rank) + 1_000
        const all = RANKS.map(each => (attacker.next(each) + 1_000) >>> 0)
        for (const by of RANKS.filter(each => each !== rank)) {
          const claim = { tag: attacker.tag, rank: by }
          attacker.control({ report: { received: last >>> 0, consumed: last >>> 0 } }, claim)
          attacker.control({ beat: { stamp: 1, received: all, consumed: all } }, claim)
        }
      })
    },
  },
  {
    // A higher round states that earlier repairs were lost.
    name: 'forged requests for whole windows',
    async run(attacker, endMs) {
      await attacker.repeat(400, endMs, i => {
        const rank = i % RANKS.length
        const ranges = [(attacker.next(rank) - 3_000) >>> 0, 4_000]
        const claim = { tag: attacker.tag, rank: (rank + 1) % RANKS.length }
        attacker.control({ nack: { gaps: [{ rank, round: 2 * i + 3, ranges }] } }, claim)
      })
    },
  },
  {
    name: 'forged accusations, farewells and answers to probes',
    async run(attacker, endMs) {
      await attacker.repeat(200, endMs, i => accuse(attacker, i % RANKS.length))
    },
  },
  {
    name: 'forged announcements, and a decision for a view of thousands',
    async run(attacker, endMs) {
      const members = Array.from({ length: 4_090 }, (_, i) => ({
        name: `f${i}`,
        incarnation: invented(i),
        address: '127.0.0.1',
        port: 9,
        packetBytes: 1_400,
        voter: true,
      }))
      const rules = { version: VERSION, packetBytes: 1_400, messageBytesMax: 1 << 30, failureTimeoutMs: 600 }
      const next = { lineage: invented(0), id: 9, tag: 12_345, members, ...rules }
      await attacker.repeat(2, endMs, () => {
        const { tag } = attacker
        const cut = RANKS.map(rank => (attacker.next(rank) - 1) >>> 0)
        for (const rank of RANKS) attacker.control({ announce: { last: (cut[rank] + 60) >>> 0 } }, { tag, rank })
        attacker.control({ decide: { value: { next, cut } } }, { tag, rank: 0 })
      })
    },
  },
  {
    name: 'captured packets, changed and unchanged',
    sample: 'closed',
    async run(attacker, endMs) {
      await attacker.repeat(1_000, endMs, i => {
        const bytes = Uint8Array.from(attacker.captured[randomInt(attacker.captured.length)])
        if (i % 2 === 0) return attacker.send([bytes])
        for (let changes = randomInt(1, 4); changes > 0; changes--) bytes[randomInt(8, bytes.length)] = randomInt(256)
        attacker.send([refinished(bytes)], attacker.members.get(i % RANKS.length)?.from)
      })
    },
  },
]

function accuse(attacker: Attacker, accused: number): void {
  const { tag } = attacker
  for (const rank of RANKS) attacker.control({ suspect: { accused: [accused], slow: [accused] } }, { tag, rank })
  attacker.control({ wish: { leave: true } }, { tag, rank: accused })
  const alive = { nonce: accused, incarnation: invented(0), view: tag }
  for (let i = 0; i < 3; i++) attacker.control({ alive }, { tag })
}
