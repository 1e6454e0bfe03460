import { isIP } from 'node:net'
import type { Endpoint, MemberReport } from '../base/types.js'
import { toHex } from '../wire/bytes.js'
import { keyOf } from '../wire/endpoints.js'
import type { tutti } from '../wire/generated/control.js'
import { MEMBERS_MAX } from '../wire/limits.js'

const INCARNATION_BYTES = 8

/** Sends the request of a survey. @param client  the incarnation to which the server at `to` passes it on */
type Ask = (to: Endpoint, client?: Uint8Array) => void

/**
 * Finds all members during one survey of an observer whose `peers` list only the servers. Each report names the next
 * members of its view. A client is asked both directly and through a server, because either way may be closed.
 */
export class MemberSearch {
  readonly #ask: Ask
  /** The endpoints that have answered, or were asked directly. */
  readonly #reached = new Set<string>()
  /** The clients that were asked through a server, by view and incarnation. A partition may have several views. */
  readonly #passedOn = new Set<string>()
  /** Their endpoints in the view, by incarnation. */
  readonly #clients = new Map<string, Endpoint>()
  /** The incarnations that have answered. */
  readonly #answered = new Set<string>()

  constructor(ask: Ask) {
    this.#ask = ask
  }

  /**
   * Asks the members that a report names. Returns the report with its member's endpoint, or undefined if that member
   * has answered before.
   * @param report  its endpoint is the source of the packet
   */
  onReport(report: MemberReport, surveyed: tutti.Surveyed.$Properties): MemberReport | undefined {
    const { endpoint: from, incarnation } = report
    this.#reached.add(keyOf(from))
    for (const { address, port, client } of surveyed.next ?? []) {
      if (!address || isIP(address) !== isIP(from.address) || !port || port > 0xffff) continue
      const endpoint = { address, port }
      if (addNew(this.#reached, keyOf(endpoint))) this.#ask(endpoint)
      if (client?.length === INCARNATION_BYTES) this.#askThrough(report, client, endpoint)
    }
    if (!addNew(this.#answered, incarnation)) return undefined
    const endpoint = surveyed.client?.length ? this.#clients.get(toHex(surveyed.client)) : undefined
    return endpoint === undefined ? report : { ...report, endpoint }
  }

  #askThrough({ endpoint: server, place }: MemberReport, client: Uint8Array, endpoint: Endpoint): void {
    if (!addNew(this.#passedOn, `${place?.lineage} ${place?.view} ${toHex(client)}`)) return
    this.#clients.set(toHex(client), endpoint)
    this.#ask(server, client)
  }
}

/** Returns whether the key was added. The limit bounds the requests that forged answers can cause. */
function addNew(keys: Set<string>, key: string): boolean {
  const isNew = keys.size < MEMBERS_MAX && !keys.has(key)
  if (isNew) keys.add(key)
  return isNew
}
