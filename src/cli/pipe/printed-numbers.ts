import { LRUCache } from 'lru-cache'

const NUMBERS_MAX = 100_000

/**
 * The numbers beyond 2^53 that a pipe has recently printed. In JSON, such a number looks like an exact integer
 * (../json.ts). A program that writes back what it has read would otherwise change the one into the other.
 */
export class PrintedNumbers {
  /** Few pipes ever print such a number, and the cache allocates its full size at once. */
  #digits: LRUCache<string, true> | undefined

  /** Notes the fields of an event. If a number and an exact integer have the same digits, the later one counts. */
  note(fields: object): void {
    JSON.stringify(fields, (_key, value: unknown) => {
      if (typeof value === 'bigint') return void this.#digits?.delete(String(value))
      if (typeof value === 'number' && Math.abs(value) > Number.MAX_SAFE_INTEGER) {
        this.#digits ??= new LRUCache({ max: NUMBERS_MAX })
        this.#digits.set(String(value), true)
      }
      return value
    })
  }

  readonly has = (digits: string): boolean => this.#digits?.get(digits) === true
}
