import type { Endpoint } from '../../types.js'
import { keyOf } from '../../wire/endpoints.js'
import { MEMBERS_MAX } from '../../wire/limits.js'

/** The endpoints outside the view from which frames have come since the last beacon. The oldest one gives way to a new one. */
export class UnknownPeers {
  readonly #endpoints = new Map<string, Endpoint>()

  add({ address, port }: Endpoint): void {
    const endpoint = { address, port }
    this.#endpoints.set(keyOf(endpoint), endpoint)
    if (this.#endpoints.size > MEMBERS_MAX) this.#endpoints.delete(this.#endpoints.keys().next().value!)
  }

  take(): Endpoint[] {
    const endpoints = [...this.#endpoints.values()]
    this.#endpoints.clear()
    return endpoints
  }
}
