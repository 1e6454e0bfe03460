import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import { type DrillHistory, type Entry, memberOf } from '../history.js'

/** By member: what its consumer has stored, in all of its processes. */
function sequencesOf(history: DrillHistory): [string, Entry<'consume'>[]][] {
  const names = new Set(history.all('subscribe').map(({ process }) => memberOf(process)))
  return [...names].map(name => [name, history.all('consume').filter(({ process }) => memberOf(process) === name)])
}

/** All consumers store the same events with the same cursors, each once, however often they are killed. */
export function* oneSequence(history: DrillHistory): Generator<Finding> {
  const sequences = sequencesOf(history).map(([, sequence]) => sequence)
  const longest = sequences.reduce((best, each) => (each.length > best.length ? each : best), [])
  for (const sequence of sequences) {
    const i = sequence.findIndex(({ id, cursor }, i) => id !== longest[i].id || cursor !== longest[i].cursor)
    if (i < 0) continue
    const [own, other] = [sequence[i], longest[i]]
    const what = `stored ${own.id} at ${own.cursor} ${at(own)}, where ${other.process} has ${other.id} at ${other.cursor}`
    yield { process: own.process, what }
  }
  for (const [id, [, again]] of Map.groupBy(longest, ({ id }) => id))
    if (again) yield { process: again.process, what: `stored ${id} again ${at(again)}` }
}

/** After a run that has reached its end, each consumer has every event whose `publish` had resolved by then. */
export function* noLostEvent(history: DrillHistory): Generator<Finding> {
  if (history.all('end').length === 0) return
  const confirmed = history.all('publish').filter(({ atMs }) => atMs < history.endMs)
  for (const [process, sequence] of sequencesOf(history)) {
    const ids = new Set(sequence.map(({ id }) => id))
    const lost = confirmed.find(({ id }) => !ids.has(id))
    if (lost) yield { process, what: `lacks ${lost.id}, which was confirmed ${at(lost)}` }
  }
}
