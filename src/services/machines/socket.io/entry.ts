import { type ClusterCommand, decodeCommand } from './command.js'

const BLOCK_BYTES = 64 * 1024
/**
 * Small commands share blocks, because a buffer for each would keep the garbage collector busy. The commands in a block
 * expire at about the same time.
 */
let block = new Uint8Array(0)
let usedBytes = 0

/** A command that servers and clients can receive later. It stays encoded, because few are ever read. */
export class HistoryEntry {
  readonly id: string
  /** Incarnation of the sender. */
  readonly from: string
  /** The token of its message, which is its position in the order of all commands. */
  readonly token: number
  /** When this server received it. */
  readonly atMs: number
  readonly byteLength: number
  readonly #memory: Uint8Array
  readonly #offset: number = 0
  #command: ClusterCommand | undefined

  constructor(id: string, from: string, token: number, bytes: Uint8Array, atMs: number) {
    this.id = id
    this.from = from
    this.token = token
    this.atMs = atMs
    this.byteLength = bytes.length
    this.#memory = bytes
    if (bytes.length > BLOCK_BYTES / 16) return
    if (usedBytes + bytes.length > block.length) [block, usedBytes] = [new Uint8Array(BLOCK_BYTES), 0]
    block.set(bytes, usedBytes)
    this.#memory = block
    this.#offset = usedBytes
    usedBytes += bytes.length
  }

  get bytes(): Uint8Array {
    return this.#memory.subarray(this.#offset, this.#offset + this.byteLength)
  }

  /** Undefined if the command is malformed. */
  get command(): ClusterCommand | undefined {
    this.#command ??= decodeCommand(this.bytes)
    return this.#command
  }
}
