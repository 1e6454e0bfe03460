import type { NetworkPort } from '../../src/base/ports.js'
import { openUdpNetwork } from '../../src/node/network/udp-network.js'
import {
  CONTROL,
  DATA,
  finishPacket,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  OK,
  rankOf,
  readU32,
  validateHeader,
  writeHeader,
  writeU32,
} from '../../src/wire/header.js'
import { PacketReader } from './packet-reader.js'
import { type CeilingSample, type CeilingSettings, GROUP_TAG } from './settings.js'
import { TrainWriter } from './train-writer.js'

/** How long a sender waits for an acknowledgement before it assumes that packets were lost, and continues. */
const STALL_MS = 1000

/** A process of the ceiling. It sends trains while its window is open, counts messages, and acknowledges packets. */
class CeilingMember {
  readonly #settings: CeilingSettings
  readonly #rank: number
  readonly #port: NetworkPort
  readonly #writer: TrainWriter
  readonly #readers: PacketReader[]
  /** For each member: the number of this process's packets that the member has acknowledged. */
  readonly #acknowledged: number[]
  /** For each sender: the number of its packets that this process has acknowledged. */
  readonly #reported: number[]
  readonly #ackPackets: number
  readonly #windowPackets: number
  readonly #ack: Uint8Array
  #messages = 0
  #bytes = 0
  #touched = 0
  #drops = 0
  #stalls = 0
  #turning = false
  #sentAtMs = 0

  constructor(settings: CeilingSettings, rank: number, port: NetworkPort) {
    const { members, senders, packetBytes, trainPackets } = settings
    this.#settings = settings
    this.#rank = rank
    this.#port = port
    this.#writer = new TrainWriter(settings, rank, new Uint8Array(settings.bytes).fill(rank + 1), this.#deliver)
    this.#readers = Array.from({ length: senders }, () => new PacketReader(this.#deliver))
    this.#acknowledged = Array(members).fill(0)
    this.#acknowledged[rank] = Number.POSITIVE_INFINITY
    this.#reported = Array(senders).fill(0)
    this.#ackPackets = Math.max(1, Math.floor(settings.ackBytes / packetBytes))
    this.#windowPackets = Math.max(trainPackets, Math.floor(settings.windowBytes / packetBytes))
    this.#ack = new Uint8Array(HEADER_BYTES + 4 * senders)
  }

  start(): void {
    this.#port.start({
      datagram: bytes => this.#receive(bytes),
      failed: error => process.stderr.write(`member ${this.#rank}: ${error.message}\n`),
      refused: () => {},
      overflowed: datagrams => {
        this.#drops += datagrams
      },
    })
  }

  send(): void {
    if (this.#rank >= this.#settings.senders) return
    setInterval(() => this.#unstall(), STALL_MS / 4)
    this.#schedule()
  }

  sample(): CeilingSample {
    const { user, system } = process.cpuUsage()
    return {
      atMs: performance.now(),
      messages: this.#messages,
      bytes: this.#bytes,
      cpuMicros: user + system,
      packetsLost: this.#readers.reduce((sum, reader) => sum + reader.lost, 0),
      stalls: this.#stalls,
      bufferDrops: this.#drops,
      path: this.#port.path,
    }
  }

  readonly #deliver = (bytes: Uint8Array, offset: number, length: number): void => {
    this.#messages++
    this.#bytes += length
    this.#touched ^= bytes[offset]
  }

  #receive(bytes: Uint8Array): void {
    const end = bytes.length
    let reader: PacketReader | undefined
    for (let at = 0; at < end;) {
      if (validateHeader(bytes, at, end, GROUP_TAG) !== OK) return
      const length = lengthOf(bytes, at)
      const rank = rankOf(bytes, at)
      if (kindOf(bytes, at) === DATA) {
        if (!reader) {
          reader = this.#readers[rank]
          reader.open(bytes)
        }
        reader.read(bytes, at, at + length)
      } else if (this.#rank < this.#settings.senders) {
        this.#acknowledged[rank] = readU32(bytes, at + HEADER_BYTES + 4 * this.#rank)
      }
      at += length
    }
    // An acknowledgement leaves before the socket is empty. Otherwise sender and receiver would work in turn.
    if (this.#ackDue()) this.#turn()
    else this.#schedule()
  }

  #schedule(): void {
    if (this.#turning) return
    this.#turning = true
    setImmediate(this.#turnEnd)
  }

  /** Sends trains until the window is full. An acknowledgement that is due leaves with the first of them. */
  #turn(): void {
    const { trainPackets, packetBytes } = this.#settings
    let due = this.#ackDue()
    if (this.#rank < this.#settings.senders) {
      const open = Math.min(...this.#acknowledged) + this.#windowPackets
      while (this.#writer.seq + trainPackets <= open) {
        const { offset, memory } = this.#writer
        this.#writer.write(trainPackets)
        let length = trainPackets * packetBytes
        if (due) length += this.#writeAck(memory, offset + length)
        due = false
        this.#port.multicast(memory, offset, length)
        this.#sentAtMs = performance.now()
      }
    }
    if (due) this.#port.multicast(this.#ack, 0, this.#writeAck(this.#ack, 0))
  }

  readonly #turnEnd = (): void => {
    this.#turning = false
    this.#turn()
  }

  #ackDue(): boolean {
    for (let rank = 0; rank < this.#reported.length; rank++) {
      if (this.#readers[rank].next - this.#reported[rank] >= this.#ackPackets) return true
    }
    return false
  }

  #writeAck(memory: Uint8Array, at: number): number {
    const length = HEADER_BYTES + 4 * this.#reported.length
    writeHeader(memory, at, CONTROL, GROUP_TAG, 1, this.#rank, 0, 0, 0, 0, 0)
    for (let rank = 0; rank < this.#reported.length; rank++) {
      this.#reported[rank] = this.#readers[rank].next
      writeU32(memory, at + HEADER_BYTES + 4 * rank, this.#reported[rank])
    }
    finishPacket(memory, at, length)
    return length
  }

  #unstall(): void {
    if (performance.now() - this.#sentAtMs < STALL_MS) return
    this.#stalls++
    this.#acknowledged.fill(this.#writer.seq)
    this.#acknowledged[this.#rank] = Number.POSITIVE_INFINITY
    this.#schedule()
  }
}

async function main(): Promise<void> {
  const { settings, rank } = JSON.parse(process.argv[2]) as { settings: CeilingSettings; rank: number }
  const member = new CeilingMember(settings, rank, await openUdpNetwork(settings))
  member.start()
  process.on('message', command => {
    if (command === 'send') member.send()
    else process.send!(member.sample())
  })
  process.on('disconnect', () => process.exit())
  process.send!('ready')
}

void main()
