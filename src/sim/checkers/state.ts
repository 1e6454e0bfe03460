import { type Checker, safety } from './checker.js'

/**
 * Applications that have received the same events have the same state. They note their states in the trace; see
 * `Simulation.noteState`.
 */
export const state: Checker = safety('state', (_, report, trace) => {
  /** By position, the first state that was noted there. */
  const first = new Map<string, { readonly process: string; readonly state: string }>()
  for (const line of trace) {
    if (!('event' in line) || line.event !== 'state') continue
    const { process, at, state: own } = line
    const other = first.get(at)
    if (other === undefined) first.set(at, { process, state: own })
    else if (other.state !== own)
      report(process, `has the state ${own} at ${at}, but ${other.process} has ${other.state} there`)
  }
})
