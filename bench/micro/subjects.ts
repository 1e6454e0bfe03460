import type { Order } from 'tutti'
import {
  BODY_CHECKED,
  DATA,
  finishPacket,
  HEADER_BYTES,
  OK,
  validateHeader,
  writeHeader,
} from '../../src/wire/header.js'
import { Packer, trainSlabs } from '../../src/wire/packer.js'
import { type ListenerKind, openPair, type Pair } from './pair.js'
import type { Subject } from './stopwatch.js'

const PACKET_BYTES = 1400
const GROUP_TAG = 0x6d696372
/** Number of packets in a round: two trains. */
const PACKETS = 90
const CALLS = 10_000

/** Validates the header of a received packet. */
export function judging(isBodyChecked: boolean): Subject {
  const packet = new Uint8Array(PACKET_BYTES)
  writeHeader(packet, 0, DATA, GROUP_TAG, 1, 0, 1, 0, 0, 0, isBodyChecked ? BODY_CHECKED : 0)
  finishPacket(packet, 0, PACKET_BYTES)
  const name = `judge a packet of ${PACKET_BYTES} B${isBodyChecked ? ', with a checksum over its body' : ''}`
  const perRound = isBodyChecked ? CALLS / 10 : CALLS
  const round = () => {
    for (let i = 0; i < perRound; i++) {
      if (validateHeader(packet, 0, PACKET_BYTES, GROUP_TAG) !== OK) throw new Error('a valid packet was refused')
    }
  }
  return { name, perRound, round }
}

/** Writes messages into closed packets. */
export function packing(bytes: number): Subject {
  const frame = { kind: DATA, groupTag: GROUP_TAG, tag: 1, rank: 0, packetBytes: PACKET_BYTES, flags: 0 }
  const packer = new Packer(frame, trainSlabs())
  const message = new Uint8Array(bytes)
  let seq = 0
  const perRound = messagesIn(PACKETS, bytes)
  const round = () => {
    for (let i = 0; i < perRound; i++) {
      if (packer.isOpen && (packer.room < 4 || packer.isBetterNext(bytes))) {
        packer.pad()
        packer.close()
      }
      if (!packer.isOpen) packer.open(seq++, 0, 0)
      packer.begin(bytes)
      for (let written = packer.write(message, 0); written < bytes; written += packer.write(message, written)) {
        packer.close()
        packer.open(seq++, 0, 0)
      }
    }
  }
  return { name: `pack a message of ${bytes} B`, perRound, round }
}

/** Sends messages: from `offer` to the packets, and to the delivery at the sender itself. */
export async function down(bytes: number, api: ListenerKind, order: Order): Promise<Subject> {
  const pair = await openPair(api, order)
  const send = sending(pair, bytes)
  const round = () => {
    send()
    pair.sending.turn()
  }
  return { name: named('send', bytes, api, order), perRound: messagesIn(PACKETS, bytes), round, after: settling(pair) }
}

/** Receives packets: from their arrival to messages that are ready for delivery. */
export async function receiving(bytes: number, api: ListenerKind, order: Order): Promise<Subject> {
  const { arrive, turn, settle } = await arrival(bytes, api, order)
  const perRound = messagesIn(PACKETS, bytes)
  let receive = () => {}
  const before = () => {
    receive = arrive()
  }
  const after = () => {
    turn()
    settle()
  }
  return { name: `receive, ${order}, ${bytes} B`, perRound, before, round: () => receive(), after }
}

/** Delivers messages that are ready to the listener, and ends the receiver's turn. */
export async function delivering(bytes: number, api: ListenerKind, order: Order): Promise<Subject> {
  const { arrive, turn, settle } = await arrival(bytes, api, order)
  const perRound = messagesIn(PACKETS, bytes)
  return { name: named('deliver', bytes, api, order), perRound, before: () => arrive()(), round: turn, after: settle }
}

/** Sends small messages to so many channels in turn, and delivers them at both members. */
export async function alternating(channels: number, order: Order): Promise<Subject> {
  const pair = await openPair('batch', order)
  const [own] = [pair.sender, pair.receiver].map(group =>
    Array.from({ length: channels }, (_, i) => group.channel(`topic ${i}`).on('batch', () => {})),
  )
  const message = new Uint8Array(60)
  const perRound = messagesIn(PACKETS, message.length)
  const round = () => {
    for (let i = 0; i < perRound; i++) while (!own[i % channels].offer(message)) pair.wire.step()
    pair.sending.turn()
    pair.wire.step()
  }
  const name = `send and deliver, ${order}, ${message.length} B, channels: ${channels}`
  return { name, perRound, round, after: settling(pair) }
}

/** The steps of a round at the receiver. */
async function arrival(bytes: number, api: ListenerKind, order: Order) {
  const pair = await openPair(api, order)
  const send = sending(pair, bytes)
  const settleDown = settling(pair)
  let expected = pair.delivered()
  const arrive = () => {
    send()
    pair.sending.turn()
    const datagrams = pair.sending.copiesFor(pair.receiving)
    pair.sending.takeSent()
    return () => pair.receiving.receive(datagrams, pair.sending)
  }
  const turn = () => pair.receiving.turn()
  const settle = () => {
    settleDown()
    expected += messagesIn(PACKETS, bytes)
    if (pair.delivered() !== expected) throw new Error(`${pair.delivered()} messages arrived in place of ${expected}`)
  }
  return { arrive, turn, settle }
}

function sending({ sender }: Pair, bytes: number): () => void {
  const message = new Uint8Array(bytes)
  const count = messagesIn(PACKETS, bytes)
  return () => {
    for (let i = 0; i < count; i++) if (!sender.offer(message)) throw new Error('the window is closed')
  }
}

/** Lets the members exchange packets until all messages are stable. */
function settling({ wire }: Pair): () => void {
  return () => {
    for (let i = 0; i < 20; i++) wire.step()
  }
}

const messagesIn = (packets: number, bytes: number): number =>
  packets * Math.max(1, Math.floor((PACKET_BYTES - HEADER_BYTES) / (bytes + 4)))

const named = (way: string, bytes: number, api: ListenerKind, order: Order): string =>
  `${way}, ${order}, ${bytes} B, ${api === 'batch' ? 'in batches' : 'an object a message'}`
