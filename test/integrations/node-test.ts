import assert from 'node:assert'
import { expect } from 'vitest'

/** The context of a test in `node:test`, with the methods that the suites of other packages use. */
export class Context {
  #count = 0
  #planned: number | undefined
  readonly assert = new Proxy(assert, {
    get: (target, name: keyof typeof assert) => {
      this.#count++
      return target[name]
    },
  })
  readonly fail = assert.fail

  plan(count: number): void {
    this.#planned = count
  }

  diagnostic(): void {}

  end(): void {
    if (this.#planned !== undefined) expect(this.#count, 'number of assertions').toBe(this.#planned)
  }
}
