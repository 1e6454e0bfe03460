import type { Confirmed } from '../base/agreed-view.js'
import type { tutti } from './generated/control.js'

export type { Confirmed }

export const NOTHING_CONFIRMED: Confirmed = { token: 0, index: 0 }

/** Positive if `a` was confirmed later. */
export const compareConfirmed = (a: Confirmed, b: Confirmed): number => a.token - b.token || a.index - b.index

export function decodeConfirmed(confirmed: tutti.Confirmed.$Properties | null | undefined): Confirmed | undefined {
  if (!confirmed) return undefined
  const [token, index] = [confirmed.token ?? 0, confirmed.index ?? 0]
  return Number.isSafeInteger(token) && Number.isSafeInteger(index) ? { token, index } : undefined
}
