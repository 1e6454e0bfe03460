import type { Endpoint } from '../../../base/types.js'
import { toHex } from '../../../wire/bytes.js'
import { endpointIn } from '../../../wire/endpoints.js'
import type { tutti } from '../../../wire/generated/control.js'
import { MEMBERS_MAX } from '../../../wire/limits.js'
import { decodeProfile } from '../../../wire/profile.js'
import { decodeView, peerOf } from '../../../wire/view-codec.js'
import type { AnnouncedLog } from './restart-rules.js'

/** How long a server's announcement of its log stays valid. */
export const FRESH_MS = 1_500

/** The servers that have recently announced a log from which the group could restart. */
export class AnnouncedLogs {
  /** By incarnation. */
  readonly #heard = new Map<string, { readonly returned: AnnouncedLog; readonly atMs: number }>()

  /** Returns false if there are too many. */
  add(returned: AnnouncedLog, nowMs: number): boolean {
    const hasRoom = this.#heard.size < MEMBERS_MAX || this.#heard.has(returned.incarnation)
    if (hasRoom) this.#heard.set(returned.incarnation, { returned, atMs: nowMs })
    return hasRoom
  }

  has(incarnation: string): boolean {
    return this.#heard.has(incarnation)
  }

  present(nowMs: number): AnnouncedLog[] {
    for (const [incarnation, { atMs }] of this.#heard) if (nowMs - atMs > FRESH_MS) this.#heard.delete(incarnation)
    return [...this.#heard.values()].map(({ returned }) => returned)
  }
}

/** Returns undefined if the message is malformed. */
export function announcedLogOf(message: tutti.Revive.$Properties, from: Endpoint): AnnouncedLog | undefined {
  const { incarnation, lives, index, promised, voted, next } = message
  const view = decodeView(message.view)
  if (view === undefined || incarnation?.length !== 8 || !Number.isSafeInteger(index ?? 0)) return undefined
  const { address, port } = message
  const [claimed, profile] = [peerOf(message.member), decodeProfile(message.profile)]
  if (claimed?.incarnation !== toHex(incarnation)) return undefined
  const value = decodeView(next)
  const vote = value === undefined ? null : { ballot: voted ?? 0, value }
  return {
    incarnation: toHex(incarnation),
    lives: (lives ?? []).map(toHex),
    view,
    index: index ?? 0,
    promised: promised ?? 0,
    vote,
    seat: profile.seat,
    peer: { ...claimed, endpoint: { address: from.address, port: from.port } },
    profile,
    askedFrom: endpointIn({ address, port }),
  }
}
