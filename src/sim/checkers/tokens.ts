import { readFromLogs } from './catching-up.js'
import { type Checker, safety } from './checker.js'
import { shown } from './life.js'

/** The tokens of the messages that a process delivers in total order grow, also from one lineage to another. */
export const tokens: Checker = safety('tokens', (_, report, trace) => {
  /** By process, the highest token so far. */
  const highest = new Map<string, number>()
  const fromLogs = readFromLogs(trace)
  for (const line of trace) {
    if (!('event' in line) || line.event !== 'message' || fromLogs.has(line) || line.token === undefined) continue
    const { process, token, from, data } = line
    const before = highest.get(process) ?? 0
    if (token <= before) {
      const text = shown(typeof data === 'string' ? data : data.base64)
      report(process, `delivered ${text} from ${from} with token ${token} after token ${before}`)
    }
    highest.set(process, Math.max(before, token))
  }
})
