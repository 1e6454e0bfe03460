import { generateKeyPairSync } from 'node:crypto'
import { verifyProof } from 'tutti'
import { SeededRandom } from 'tutti/sim'
import { describe, expect, test } from 'vitest'
import { openSignatures } from '../../../src/node/crypto/signatures.js'
import { BLOCK_BYTES, BlockWriter, CHECKS, readBlock } from '../../../src/protocol/byzantine/block.js'
import { type ByzantineFrame, FRAME } from '../../../src/protocol/byzantine/messages.js'
import { digestOf, MEMBERS_MAX } from '../../../src/protocol/byzantine/roster.js'
import { Ledger } from '../../../src/protocol/byzantine/storage/ledger.js'
import { FrameReader, PacketWriter } from '../../../src/protocol/byzantine/transport/packets.js'
import { Outbox } from '../../../src/protocol/contract/outbox.js'
import { lengthOf } from '../../../src/wire/header.js'
import { ByzantineWorld } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { batchOf, Council } from './council.js'

const council = new Council()

describe('keys and proofs', () => {
  const [a, b] = [0, 1].map(() => generateKeyPairSync('ec', { namedCurve: 'P-256' }))
  const members = { a: a.publicKey, b: b.publicKey.export({ type: 'spki', format: 'pem' }) }
  const port = openSignatures('a', Buffer.from(a.privateKey.export({ type: 'sec1', format: 'pem' })), members)
  const proofOf = (...ends: string[]) => ({
    member: 'a',
    statements: ends
      .map(end => `tutti-byzantine-1 roster ${end}`)
      .map(text => ({ text, signature: Buffer.from(port.sign(text)).toString('base64') })),
  })

  test('a key signs for its owner alone', () => {
    const signature = port.sign('x')
    expect(['a', 'b'].map(name => port.verify(name, 'x', signature))).toEqual([true, false])
    expect(port.verify('a', 'x', new Uint8Array(64))).toBe(false)
  })

  test('wrong keys are explained', () => {
    expect(() => openSignatures('a', 'keys/a.key', members)).toThrow('as PEM or KeyObject')
    expect(() => openSignatures('a', a.publicKey, members)).toThrow('it is a public')
    expect(() => openSignatures('a', generateKeyPairSync('ed25519').privateKey, members)).toThrow('ed25519')
    expect(() => openSignatures('a', a.privateKey, { a: a.privateKey })).toThrow('members.a must be a public')
    expect(() => openSignatures('a', b.privateKey, members)).toThrow('the public key of b')
  })

  test.each([
    ['L prepare 5 0 x', 'L prepare 5 0 y', true],
    ['L prepare 5 0 x', 'L commit 5 0 y', true],
    ['L claim s 1 x:1', 'L claim s 1 y:1', true],
    ['L prepare 5 0 x', 'L commit 5 0 x', false],
    ['L prepare 5 0 x', 'L prepare 5 1 y', false],
    ['L prepare 5 0 x', 'L prepare 6 0 y', false],
    ['L prepare 5 0 x', 'M prepare 5 0 y', false],
    ['L prepare 5 0 x', 'L claim 5 0 y:1', false],
    ['L prepare 2 0 x', 'L prepare 2 0 y', false],
    ['L claim s 1 x:1', 'L claim t 1 y:1', false],
  ])('"%s" and "%s" prove a fault: %s', (first, second, expected) => {
    expect(verifyProof(proofOf(first, second), members.a)).toBe(expected)
    expect(verifyProof(proofOf(first, second), members.b)).toBe(false)
  })

  test('a malformed proof proves nothing', () => {
    const short = proofOf('L prepare 5 0 x', 'L prepare 5 0 y').statements.map(each => ({ ...each, signature: 'AA' }))
    for (const proof of [null, {}, { statements: [null, 1] }, { statements: short }])
      expect(verifyProof(proof as never, members.a)).toBe(false)
  })
})

describe('wire format', () => {
  test('statements and digests are those of the specification', () => {
    const roster = digestOf('["g",[["a","0"],["b","1"],["c","2"],["d","3"]],1024,65536,false,false]')
    const batch = digestOf(`5 ${digestOf('')} 1`)
    const text = council.signings[0].voteText(council.vote(0, 2, batchOf(1), true))
    expect(text).toBe(`tutti-byzantine-1 ${roster} 0123456789abcdef commit 5 2 ${batch}`)
  })

  test('a block has runs by channel, and a truncated one has no messages', () => {
    const writer = new BlockWriter()
    expect([0, 0, 7, 7].map(channel => writer.add(Uint8Array.of(0xab), channel, 31))).toEqual([true, true, true, false])
    const block = writer.take()
    expect(Buffer.from(block).toString('hex')).toBe('000000000000000a00000001ab00000001ab000000070000000500000001ab')
    expect(readBlock(block, 1)).toMatchObject([
      { channel: 0, count: 2 },
      { channel: 7, count: 1 },
    ])
    expect(readBlock(block, 0)).toBeNull()
    expect([...block.keys()].filter(end => readBlock(block.subarray(0, end), 1) !== null)).toEqual([0, 18])
  })

  test('a block has the check of a channel once, and again when it changes', () => {
    const writer = new BlockWriter()
    const add = (channel: number, check: number) => writer.add(Uint8Array.of(0xab), channel, 1_000, check)
    const runsOf = (block: Uint8Array) => readBlock(block, 10)!.map(({ channel, check }) => [channel, check])
    for (const [channel, check] of [
      [7, 9],
      [0, 0],
      [7, 9],
      [7, 8],
    ])
      add(channel, check)
    expect(runsOf(writer.take())).toEqual([
      [CHECKS, 0],
      [7, 9],
      [0, 0],
      [7, 9],
      [CHECKS, 0],
      [7, 8],
    ])
    add(7, 8)
    const block = writer.take()
    expect(block.toHex()).toBe(
      '659d0880 0000000e 0000000a 00000007 000000000008 00000007 00000005 00000001 ab'.replaceAll(' ', ''),
    )
  })

  test('checks count towards the size and the runs of a block', () => {
    const [small, long] = [new BlockWriter(), new BlockWriter()]
    expect([69, 69, 70].map((bytesMax, i) => small.add(Uint8Array.of(1), 7, bytesMax, i === 0 ? 1 : 2))).toEqual([
      true,
      false,
      true,
    ])
    long.add(new Uint8Array(0), 0, BLOCK_BYTES)
    for (let channel = 1; long.add(new Uint8Array(0), channel, BLOCK_BYTES, 1); channel++);
    expect(readBlock(long.take(), 10)).toHaveLength(4_095)
  })

  test('a check of another size has no effect, so that all releases deliver its block', () => {
    const writer = new BlockWriter()
    writer.add(Uint8Array.of(0, 0, 0, 7, 1, 1, 1, 1, 1), CHECKS, 1_000)
    writer.add(Uint8Array.of(0xab), 7, 1_000)
    expect(readBlock(writer.take(), 10)!.at(-1)).toMatchObject({ channel: 7, check: 0, count: 1 })
  })

  test('the largest proposal fits the smallest packets', () => {
    const { signature, digest } = council.vote(0, 0, batchOf(0))
    const claim = { sender: 30, session: 'f'.repeat(16), number: 9, digest, length: 2 ** 30, signature }
    const lock = council.certified(Array(21).fill(1), 1, { ...batchOf(0), claims: Array(MEMBERS_MAX).fill(claim) })
    const proposal = council.proposal(2, lock.batch, Array(21).fill(council.change(1, 2)), lock)
    const [outbox, reader] = [new Outbox(), new FrameReader()]
    new PacketWriter(outbox, { group: 'g', packetBytes: 512, checkBodies: false }).frame(null, { proposal })
    const frames = outbox.datagrams.toReversed().map(({ offset }) => reader.read(outbox.datagrams[0].bytes, offset))
    expect(frames.at(-1)?.proposal?.batch.claims).toHaveLength(MEMBERS_MAX)
  })

  test('a member that asks for tiny packets gets ones of the control size', () => {
    const outbox = new Outbox()
    const writer = new PacketWriter(outbox, { group: 'g', packetBytes: 1_400, checkBodies: false })
    writer.fit(1)
    writer.train(null, { digest: 'f'.repeat(64), bytes: new Uint8Array(5_000), begin: 0, end: 5_000 }, () => true)
    expect(lengthOf(outbox.datagrams[0].bytes, 0)).toBe(1_184)
  })

  test('a member that garbles its frames stops nobody', { tags: 'slow' }, async () => {
    allowWarnings('TUTTI_BYZANTINE_MISMATCH', 'TUTTI_DEGRADED')
    const world = new ByzantineWorld()
    const [a, b] = await world.startAll()
    const random = new SeededRandom(1)
    const send = a.liar.send.bind(a.liar)
    world.auditor.faulty.add('a')
    a.liar.send = (to, frame: ByzantineFrame) => {
      const bytes = Uint8Array.from(FRAME.encode(frame))
      bytes[random.below(Math.min(bytes.length, 24))] = random.below(256)
      send(to, FRAME.decode(bytes) ?? { fetch: { digest: digestOf(''), ranges: [2 ** 31, 1, 7] } })
    }
    for (let i = 0; i < 150; i++) {
      a.group.offer('noise')
      await world.talk(b, 1)
      await world.run(1_000)
    }
    expect(world.check()).toEqual([])
    expect(b.group.stats().dropped.signature).toBeGreaterThan(0)
  })
})

test('the ledger keeps two intervals of batches, and the primary changes every 1,024 heights', () => {
  const ledger = new Ledger(council.signings[0].roster)
  while (ledger.primary === 0) {
    const { position } = ledger.append(council.certified([], 0, { ...batchOf(0), height: ledger.height }), [])
    if (position.weight === 0) ledger.addCheckpoint(position.height, null)
  }
  expect([ledger.oldest, ledger.height, ledger.primary]).toEqual([1_017, 1_024, 1])
})
