import { at, type Finding, type WorkloadCheckers } from '../../cluster/checker.js'
import { DISK_FAILURE } from '../../cluster/faults.js'
import type { MachinesHistory, MachinesRecord } from './history.js'

/** A member whose disk has failed rejects its calls, and reports that failure once it has closed its log. */
const CLOSING_MS = 1_000

/** The confirmed calls whose state was bound to survive. */
const confirmed = ({ history, lossyEras }: MachinesHistory): MachinesRecord<'return'>[] =>
  history.all('return').filter(({ era }) => !lossyEras.has(era))

const copiesAfter = (
  { history }: MachinesHistory,
  call: MachinesRecord<'return' | 'reject'>,
): MachinesRecord<'calm'>[] => history.all('calm').filter(({ atMs, era }) => era === call.era && atMs > call.atMs)

/** No copy has a change twice, or one whose call rejected with `ERR_TUTTI_EXCLUDED`. */
function* atMostOnce(run: MachinesHistory): Iterable<Finding> {
  for (const calm of run.history.all('calm')) {
    const twice = calm.ids.find((id, place) => calm.ids.indexOf(id) < place)
    if (twice !== undefined)
      yield { process: calm.process, atMs: calm.atMs, what: `has applied ${twice} twice ${at(calm)}` }
  }
  for (const call of run.history.all('reject')) {
    if (call.code === 'ERR_TUTTI_EXCLUDED' && copiesAfter(run, call).some(({ ids }) => ids.includes(call.id)))
      yield {
        process: call.process,
        atMs: call.atMs,
        what: `was told ${at(call)} that ${call.id} was not applied, but it was`,
      }
  }
}

/** Every copy has each change whose call resolved. */
function* exactlyOnce(run: MachinesHistory): Iterable<Finding> {
  for (const call of confirmed(run)) {
    const lacking = copiesAfter(run, call).find(({ ids }) => !ids.includes(call.id))
    if (lacking) yield { process: lacking.process, what: `lacks ${call.id}, which was confirmed ${at(call)}` }
  }
}

/** Every repetition has the place of the one application, and so the same result. */
function* sameResult(run: MachinesHistory): Iterable<Finding> {
  for (const call of confirmed(run)) {
    const places = copiesAfter(run, call).map(({ ids }) => ids.indexOf(call.id))
    const wrong = places.filter(place => place !== -1 && place !== call.result)
    if (wrong.length > 0)
      yield {
        process: call.process,
        atMs: call.atMs,
        what: `got ${call.result} for ${call.id} ${at(call)}, instead of ${wrong[0]}`,
      }
  }
}

/** Whether a merge has discarded the caller's copy during the call, and with it any result that only that copy had. */
function hasLostCopy(history: MachinesHistory['history'], { process, id, atMs }: MachinesRecord<'reject'>): boolean {
  const beginMs = history.all('call', process).find(call => call.id === id)?.atMs ?? atMs
  return history.all('discarded', process).some(loss => !loss.hasLog && loss.atMs >= beginMs && loss.atMs <= atMs)
}

/** A call with an id rejects only if its member leaves, or if its result may be gone. */
function* noErrors({ history, lossyEras, forgets }: MachinesHistory): Iterable<Finding> {
  for (const error of history.all('error'))
    yield { process: error.process, atMs: error.atMs, what: `${error.message} ${at(error)}` }
  for (const call of history.all('reject')) {
    const { kind, code } = call
    const [stop] = history.all('stop', call.process)
    const isLeaving = call.isLeaving || (stop?.how === DISK_FAILURE && stop.atMs < call.atMs + CLOSING_MS)
    const allowed: Record<string, boolean> = {
      ERR_TUTTI_LEFT: isLeaving,
      ERR_TUTTI_EXCLUDED: kind !== 'id' || isLeaving,
      ERR_TUTTI_FATE_UNKNOWN:
        kind !== 'id' || isLeaving || forgets || lossyEras.has(call.era) || hasLostCopy(history, call),
    }
    if (!allowed[code]) yield { process: call.process, atMs: call.atMs, what: `got ${code} for ${call.id} ${at(call)}` }
  }
}

export const MACHINE_CHECKERS: WorkloadCheckers<MachinesHistory> = {
  'at-most-once': atMostOnce,
  'exactly-once': exactlyOnce,
  'same-result': sameResult,
  'no-errors': noErrors,
}
