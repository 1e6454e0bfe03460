import type { TraceLine } from '../trace.js'

/**
 * The messages that members have read from their logs. A member does that outside any view: before its first one, and
 * after it has lost one. Only those that it may have had before are marked with `replay`.
 */
export function readFromLogs(trace: readonly TraceLine[]): ReadonlySet<TraceLine> {
  const events = trace.filter(line => 'event' in line)
  const groups = new Map(events.flatMap(line => (line.event === 'ready' ? [[line.process, line.group]] : [])))
  const logged = new Set(events.flatMap(line => (line.event === 'recovered' ? [groups.get(line.process)] : [])))
  const inView = new Set<string>()
  const found = new Set<TraceLine>()
  for (const line of events) {
    const { process } = line
    if (line.event === 'view') inView.add(process)
    else if (line.event === 'excluded' || (line.event === 'merged' && !line.won)) inView.delete(process)
    else if (line.event === 'message' && (line.replay || (!inView.has(process) && logged.has(groups.get(process)))))
      found.add(line)
  }
  return found
}
