/** How much a useful request takes from the count. So the count rises only if over a fifth are wasted. */
const USEFUL_WEIGHT = 0.25

/**
 * Notices overload by the requests that were started, and then given up. Users cancel a few. Many of them show that
 * requests wait so long that too little of their time is left.
 */
export class WasteCounter {
  #count = 0

  onUseful(): void {
    if (this.#count > 0) this.#count = Math.max(0, this.#count - USEFUL_WEIGHT)
  }

  /** Returns whether the count has passed `tolerated`. It then starts over. */
  onWasted(tolerated: number): boolean {
    if (++this.#count <= tolerated) return false
    this.#count = 0
    return true
  }
}
