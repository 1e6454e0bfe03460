import { at, type WorkloadCheckers } from '../../cluster/checker.js'
import { deadlineOf, neededBytes, packetsOf } from './bounds.js'
import { describeCalls, type SteadyHistory, type Step } from './history.js'

/** How many times the needed bytes may cross a network that loses nothing. */
const BYTES_FACTOR = 3
/** The kinds of packets that time causes, rather than calls. */
const PERIODIC_KINDS = new Set(['heartbeat', 'hail', 'probe', 'alive', 'renew', 'lease', 'lag'])

export const STEADY_CHECKERS: WorkloadCheckers<SteadyHistory> = {
  /** Every call finishes, and no view change helps it. */
  *'steady-progress'({ steps, viewChanges }) {
    for (const change of viewChanges)
      yield { process: change.process, atMs: change.atMs, what: `saw the view change ${at(change)}` }
    for (const step of steps)
      if (step.finishedAtMs === undefined)
        yield { process: step.calls[0].host, what: `still waits for ${describeCalls(step.calls)}, made ${at(step)}` }
  },

  /** A lone call takes no longer than the network, the timers and its setbacks explain. */
  *'explained-delay'({ site, steps }) {
    for (const step of steps) {
      const { calls, atMs, finishedAtMs } = step
      if (calls.length > 1 || finishedAtMs === undefined) continue
      const deadlineMs = deadlineOf(step, site)
      if (finishedAtMs <= deadlineMs) continue
      const times = `${Math.ceil(finishedAtMs - atMs)} ms, of which the network explains ${Math.floor(deadlineMs - atMs)}`
      yield {
        process: calls[0].host,
        atMs: finishedAtMs,
        what: `made ${describeCalls(calls)} ${at(step)}, which took ${times}`,
      }
    }
  },

  /** Without loss, calls put little more on the wire than they need. */
  *'explained-bytes'({ site, steps }) {
    const calm = steps.filter(({ isCalm }) => isCalm)
    // One slow sync or one late report can outweigh a small call, so these are judged together.
    for (const judged of [calm.filter(isSmall), ...calm.filter(step => !isSmall(step)).map(step => [step])]) {
      const calls = judged.flatMap(step => step.calls)
      const needed = sum(calls.map(call => neededBytes(call, site)))
      const byKind = bytesByKind(judged)
      const bytes = sum([...byKind.values()])
      if (bytes <= BYTES_FACTOR * needed) continue
      const cost = `${bytes} B (${[...byKind].map(each => each.join(' ')).join(', ')}) where ${needed} B are needed`
      yield {
        process: calls[0].host,
        atMs: judged[0].atMs,
        what: `made ${describeCalls(calls)} ${at(judged[0])}, which cost ${cost}`,
      }
    }
  },
}

const sum = (numbers: readonly number[]): number => numbers.reduce((total, each) => total + each, 0)

const isSmall = ({ calls }: Step): boolean => calls.length === 1 && packetsOf(calls[0]) === 1

function bytesByKind(steps: readonly Step[]): Map<string, number> {
  const byKind = new Map<string, number>()
  for (const [kind, { bytes }] of steps.flatMap(({ packets }) => Object.entries(packets)))
    if (!PERIODIC_KINDS.has(kind)) byKind.set(kind, (byKind.get(kind) ?? 0) + bytes)
  return byKind
}
