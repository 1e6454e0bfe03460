import type { Checker, Violation } from './checker.js'
import { shown } from './life.js'

/** The tokens of the messages that a process delivers in total order grow, also from one lineage to another. */
export const tokens: Checker = {
  name: 'tokens',
  kind: 'safety',
  check(trace) {
    const violations: Violation[] = []
    /** By process, the highest token so far. */
    const highest = new Map<string, number>()
    for (const line of trace) {
      if (!('event' in line) || line.event !== 'message' || line.replay || line.token === undefined) continue
      const { process, token, from, data } = line
      const before = highest.get(process) ?? 0
      if (token <= before) {
        const text = shown(typeof data === 'string' ? data : data.base64)
        const what = `delivered ${text} from ${from} with token ${token} after token ${before}`
        violations.push({ checker: tokens.name, process, what })
      }
      highest.set(process, Math.max(before, token))
    }
    return violations
  },
}
