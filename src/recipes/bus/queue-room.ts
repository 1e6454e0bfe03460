export const QUEUE_BYTES_MAX = 64 * 1_048_576

export interface RoomClaim {
  readonly bytes: number
  readonly onGranted: (hasWaited: boolean) => void
}

/** The room for the messages whose calls may resolve before they are sent. It is granted in the order of the claims. */
export class QueueRoom {
  readonly #waiting = new Set<RoomClaim>()
  #grantedBytes = 0

  get isFull(): boolean {
    return this.#waiting.size > 0
  }

  claim(claim: RoomClaim): void {
    if (this.isFull || !this.#fits(claim)) this.#waiting.add(claim)
    else this.#grant(claim, false)
  }

  /** Ends a claim, whether it was granted or not. */
  release(claim: RoomClaim): void {
    if (!this.#waiting.delete(claim)) this.#grantedBytes -= claim.bytes
    for (const next of this.#waiting) {
      if (!this.#fits(next)) return
      this.#waiting.delete(next)
      this.#grant(next, true)
    }
  }

  #fits({ bytes }: RoomClaim): boolean {
    return this.#grantedBytes === 0 || this.#grantedBytes + bytes <= QUEUE_BYTES_MAX
  }

  #grant({ bytes, onGranted }: RoomClaim, hasWaited: boolean): void {
    this.#grantedBytes += bytes
    onGranted(hasWaited)
  }
}
