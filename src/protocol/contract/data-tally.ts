import { CONTROL, kindOf, lengthOf } from '../../wire/header.js'

/** Counts the datagrams with messages or repairs that an engine sends. */
export class DataTally {
  #bytesToAll = 0
  #packetsToAll = 0
  #bytesToOne = 0
  #packetsToOne = 0

  /** A packet or a train leaves. */
  add(isToAll: boolean, bytes: Uint8Array, offset: number, length: number): void {
    if (kindOf(bytes, offset) === CONTROL) return
    const packets = Math.ceil(length / lengthOf(bytes, offset))
    if (isToAll) {
      this.#bytesToAll += length
      this.#packetsToAll += packets
    } else {
      this.#bytesToOne += length
      this.#packetsToOne += packets
    }
  }

  /**
   * Returns the bytes that have left the host since the last call.
   * @param copies  how often a multicast leaves it
   * @param overheadBytes  what sealing adds to each packet
   */
  take(copies: number, overheadBytes: number): number {
    const packets = copies * this.#packetsToAll + this.#packetsToOne
    const bytes = copies * this.#bytesToAll + this.#bytesToOne + packets * overheadBytes
    this.#bytesToAll = this.#packetsToAll = this.#bytesToOne = this.#packetsToOne = 0
    return bytes
  }
}
