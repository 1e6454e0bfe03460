/** The value of a register. Undefined while its key is absent. */
export type RegisterValue = number | undefined

/** A call on a register, with its result. */
export interface RegisterCall {
  readonly fromMs: number
  /** Infinity if its fate is unknown. It may then take effect at any later time, or never. */
  readonly untilMs: number
  /** Whether it can give its result if the register has that value. */
  accepts(value: RegisterValue): boolean
  /** Absent if it changes nothing. */
  readonly writes?: { readonly value: RegisterValue }
}

/**
 * Searches for an order in which each call takes effect at one moment of its period: the algorithm of Wing and Gong,
 * with Lowe's cache. If there is none, returns the call at which the longest attempt has failed.
 */
export function firstNonLinearizable<Call extends RegisterCall>(history: readonly Call[]): Call | undefined {
  const calls = history.toSorted((a, b) => a.untilMs - b.untilMs || a.fromMs - b.fromMs)
  const tried = new Set<string>()
  let furthest = 0
  const search = (left: readonly number[], value: RegisterValue): boolean => {
    const deadlineMs = calls[left[0]]?.untilMs ?? Infinity
    if (deadlineMs === Infinity) return true
    const key = `${value} ${left}`
    if (tried.has(key)) return false
    tried.add(key)
    furthest = Math.max(furthest, left[0])
    const possible = left.filter(i => calls[i].fromMs <= deadlineMs && calls[i].accepts(value))
    // Nothing is gained by putting off a read that fits.
    const read = possible.find(i => calls[i].writes === undefined)
    return (read === undefined ? possible : [read]).some(i => {
      const { writes = { value } } = calls[i]
      return search(
        left.filter(other => other !== i),
        writes.value,
      )
    })
  }
  return search([...calls.keys()], undefined) ? undefined : calls[furthest]
}
