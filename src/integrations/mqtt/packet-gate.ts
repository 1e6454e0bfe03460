import type { Duplex } from 'node:stream'

/** The types of packets, from the upper half of their first byte. */
const CONNACK = 2
const PUBACK = 4
const DISCONNECT = 14

/** In MQTT 5, reason codes from this one on refuse the message. */
const REFUSAL_MIN = 0x80

type Chunk = Uint8Array | string

interface Acknowledgement {
  readonly bytes: Buffer
  readonly messageId: number
  isDue: boolean
}

/**
 * Holds back packets that aedes writes to a connection too early. aedes has no hook for either kind:
 *
 * - It writes a PUBACK before it publishes the message.
 * - Version 1 writes messages before the CONNACK while a CONNECT waits for the client's old broker.
 */
export class PacketGate {
  readonly #conn: Duplex
  readonly #write: (chunk: Chunk, ...rest: unknown[]) => boolean
  readonly #frame = new Frame()
  /** The chunks of the PUBACK that is being written. */
  readonly #chunks: Uint8Array[] = []
  /** MQTT requires the PUBACKs in the order of their messages. */
  readonly #held: Acknowledgement[] = []
  /** The held PUBACKs whose messages aedes has yet to publish. */
  readonly #unclaimed: Acknowledgement[] = []
  /** Undefined once the CONNACK has been written. */
  #early: Chunk[] | undefined = []

  constructor(conn: Duplex) {
    this.#conn = conn
    this.#write = conn.write.bind(conn) as never
    conn.write = (chunk: Chunk, ...rest: unknown[]) => this.#onWrite(chunk, rest)
  }

  /** Returns a function that sends the PUBACK of the message that aedes publishes now, if one is held. */
  claim(messageId: number | undefined): (() => void) | undefined {
    if (messageId === undefined || this.#unclaimed[0]?.messageId !== messageId) return undefined
    const acknowledgement = this.#unclaimed.shift()!
    return () => {
      acknowledgement.isDue = true
      this.#flush()
    }
  }

  #onWrite(chunk: Chunk, rest: unknown[]): boolean {
    const isLast = this.#frame.read(chunk)
    const { type } = this.#frame
    if (type === PUBACK) {
      this.#chunks.push(typeof chunk === 'string' ? Buffer.from(chunk) : chunk)
      if (isLast) this.#hold(Buffer.concat(this.#chunks.splice(0)))
      return true
    }
    if (this.#early !== undefined && type !== CONNACK) {
      this.#early.push(chunk)
      return true
    }
    // Nothing may follow a DISCONNECT.
    if (type === DISCONNECT) this.#held.length = 0
    const hasRoom = this.#write(chunk, ...rest)
    if (type === CONNACK && isLast) {
      for (const early of this.#early ?? []) this.#write(early)
      this.#early = undefined
    }
    return hasRoom
  }

  #hold(bytes: Buffer): void {
    const body = bytes.subarray(-this.#frame.bodyBytes)
    const acknowledgement = { bytes, messageId: body.readUInt16BE(0), isDue: body[2] >= REFUSAL_MIN }
    this.#held.push(acknowledgement)
    if (acknowledgement.isDue) this.#flush()
    else this.#unclaimed.push(acknowledgement)
  }

  #flush(): void {
    if (!this.#conn.writable) return
    // The PUBACKs of one turn share a system call.
    this.#conn.cork()
    process.nextTick(() => this.#conn.uncork())
    while (this.#held[0]?.isDue) this.#write(this.#held.shift()!.bytes)
  }
}

/** Follows the fixed headers of the packets. aedes writes a packet in several chunks, and no chunk has two packets. */
class Frame {
  type = 0
  bodyBytes = 0
  #part: 'type' | 'length' | 'body' = 'type'
  #lengthShift = 0
  #bodyBytesRead = 0

  /** Returns whether the chunk ends its packet. */
  read(chunk: Chunk): boolean {
    let at = 0
    while (this.#part !== 'body' && at < chunk.length) this.#readHeader(chunk[at++] as number)
    if (this.#part !== 'body') return false
    this.#bodyBytesRead += Buffer.byteLength(chunk) - at
    if (this.#bodyBytesRead < this.bodyBytes) return false
    this.#part = 'type'
    return true
  }

  #readHeader(byte: number): void {
    if (this.#part === 'type') {
      this.type = byte >> 4
      this.bodyBytes = this.#lengthShift = this.#bodyBytesRead = 0
      this.#part = 'length'
      return
    }
    this.bodyBytes += (byte & 0x7f) << this.#lengthShift
    this.#lengthShift += 7
    if (byte < 0x80) this.#part = 'body'
  }
}
