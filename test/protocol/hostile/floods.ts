import { setTimeout as delay } from 'node:timers/promises'
import { HEADER } from '../../wire/reference.js'
import { type Attack, invented, RANKS } from './attack.js'
import type { Attacker } from './attacker.js'
import { joined } from './forge.js'

/** Longest control message that members put together: the fragments that a message may have, without their headers. */
const MESSAGE_BYTES = 1_280 * 1_200
const DATAGRAM_BYTES = 60_000
/** Two identities in a view, each with a port alone: as many objects a byte as members accept. */
const IDENTITIES = Buffer.from([0x22, 0x02, 0x20, 0x07])

/** A decision about a view of nameless members. @param bytes  its size */
function crowd(bytes: number): Uint8Array {
  const wrap = (field: number, content: Uint8Array) =>
    Buffer.concat([varint(field * 8 + 2), varint(content.length), content])
  const members = Buffer.alloc(bytes - 32 - (bytes % 4), IDENTITIES)
  return wrap(38, wrap(1, wrap(1, members)))
}

function varint(value: number): Buffer {
  const bytes: number[] = []
  for (let rest = value; ; rest >>>= 7) {
    if (rest < 128) return Buffer.from([...bytes, rest])
    bytes.push((rest & 127) | 128)
  }
}

/** Attacks on the memory and the processors of the members, and on third parties. */
export const floods: readonly Attack[] = [
  {
    name: 'control messages of the greatest length with many small fields',
    async run(attacker, endMs) {
      const packets = attacker.write(crowd(MESSAGE_BYTES))
      await attacker.repeat(4, endMs, () => attacker.send(packets))
    },
  },
  {
    name: 'datagrams of the greatest length with many small fields',
    async run(attacker, endMs) {
      const [datagram] = attacker.write(crowd(DATAGRAM_BYTES - HEADER), { partBytes: DATAGRAM_BYTES })
      await attacker.repeat(100, endMs, () => attacker.send([datagram]))
    },
  },
  {
    name: 'nested protobuf groups, and small packets ahead of a gap in datagrams of the greatest length',
    async run(attacker, endMs) {
      const groups = new Uint8Array(DATAGRAM_BYTES - HEADER).fill(0x7b)
      const [nested] = attacker.write(groups, { partBytes: DATAGRAM_BYTES })
      const padding = new Uint8Array(DATAGRAM_BYTES)
      await attacker.repeat(100, endMs, i => {
        attacker.send([nested, joined(attacker.data(i % RANKS.length, '', 60 + i), padding)])
      })
    },
  },
  {
    name: 'unfinished control messages',
    async run(attacker, endMs) {
      await attacker.repeat(40, endMs, i => attacker.send(attacker.write(new Uint8Array(200_000).fill(i)).slice(1)))
    },
  },
  {
    name: 'requests from an address that echoes no invitation',
    async run(attacker, endMs) {
      const kinds = requests(attacker)
      const shareMs = (endMs - performance.now()) / kinds.length
      for (const request of kinds) {
        await attacker.repeat(200, performance.now() + shareMs / 2, request)
        await delay(shareMs / 2)
        attacker.balance()
      }
    },
  },
]

/** Every request that a process outside the group may send. */
function requests(attacker: Attacker): ((i: number) => void)[] {
  const lineage = new Uint8Array(8)
  const to = (i: number) => attacker.members.get(i % RANKS.length)?.from
  const member = { name: 'x', incarnation: invented(0), address: '127.0.0.1', port: 9, packetBytes: 1_400 }
  return [
    i => attacker.join(`invented ${i}`, invented(i)),
    i => attacker.join(`m${i % RANKS.length}`, invented(i)),
    i => attacker.control({ join: { member } }, {}, to(i)),
    i => attacker.control({ probe: { nonce: i } }),
    i => attacker.control({ survey: { nonce: i, padding: new Uint8Array(1_100) } }),
    i => attacker.control({ revive: { step: 1, ballot: 65_536, incarnation: invented(i) } }),
    () => attacker.control({ hail: { lineage, canDecide: true, view: 1 } }),
    i => attacker.control({ prepare: { ballot: 65_536 } }, { tag: attacker.tag ^ 1, rank: 0 }, to(i)),
  ]
}
