import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import { troubledBy } from '../fault.js'
import { type DrillHistory, memberOf } from '../history.js'
import { isDedicated, membersOn, serversOf } from '../layout.js'

export const RECOVERY_MS = 10_000
const FAILURE_TIMEOUT_MS = { production: 3_000, lan: 600, served: 3_000, ledger: 1_500, transfers: 3_000 }
const STEP_MS = 250
/** A write or a message takes milliseconds, also on a busy machine. */
const STALL_MS = 1_000

/** Within 10 s after the faults end, everybody works again, in one view. */
export function* recovery(history: DrillHistory): Generator<Finding> {
  for (const { atMs } of history.all('healed')) {
    const nextMs = history.all('fault').find(fault => fault.atMs > atMs)?.atMs ?? Infinity
    const deadlineMs = Math.min(atMs + RECOVERY_MS, nextMs)
    // The next episode begins once the group has recovered, and a view may change again just before it.
    const moments = history.events('view').filter(view => view.atMs > atMs && view.atMs < deadlineMs)
    if (moments.some(view => unrecovered(history, atMs, view.atMs).length === 0)) continue
    yield* unrecovered(history, atMs, deadlineMs)
  }
}

/** What is still wrong just before `nowMs`. */
export function unrecovered(history: DrillHistory, healedMs: number, nowMs: number): Finding[] {
  const names = membersOn(history.layout)
  const views = history.events('view').filter(({ atMs }) => atMs < nowMs)
  const latest = names.map(name => views.findLast(({ process }) => memberOf(process) === name))
  const whole = latest.find(view => view?.members.length === names.length)
  const apart = names
    .filter((_, i) => whole === undefined || latest[i]?.lineage !== whole.lineage || latest[i]?.id !== whole.id)
    .map(process => ({ process, what: `shares no view with all others ${at({ atMs: nowMs })}` }))
  return [...idle(history, names, healedMs, nowMs), ...apart]
}

/** While a majority is healthy and connected, it works within the failure timeout plus 10 s. */
export function majorityWorks(history: DrillHistory): Finding[] {
  const { layout, endMs } = history
  const boundMs = FAILURE_TIMEOUT_MS[layout.program] + RECOVERY_MS
  const servers = serversOf(layout)
  const quorum = 1 + Math.floor(servers.length * (layout.program === 'ledger' ? 2 / 3 : 1 / 2))
  // The first start of a group with logs waits for all servers.
  for (let fromMs = history.all('healed').at(0)?.atMs ?? endMs; fromMs + boundMs <= endMs; fromMs += STEP_MS) {
    let sides = [membersOn(layout)]
    for (const fault of history.faultsDuring(fromMs, fromMs + boundMs))
      sides = troubledBy(fault, layout).flatMap(out => sides.map(side => side.filter(name => !out.includes(name))))
    const majority = sides.find(side => servers.filter(name => side.includes(name)).length >= quorum)
    const idleOf = (side: string[]) => idle(history, side, fromMs, fromMs + boundMs)
    if (majority !== undefined && !sides.some(side => side.length > 0 && idleOf(side).length === 0))
      return idleOf(majority)
  }
  return []
}

/** Without a fault, everybody works, and nobody stands still for most of the time. Absent `peers` are no fault. */
export function* steadiness(history: DrillHistory): Generator<Finding> {
  const names = membersOn(history.layout)
  for (const calm of history.all('calm')) {
    const endMs = calm.atMs + calm.ms
    const done = history.all('done').filter(({ atMs }) => atMs > calm.atMs && atMs < endMs)
    for (const name of names) {
      // The members take turns at the lock.
      for (const task of tasksOf(history, name, names).filter(task => task !== 'lock')) {
        const times = done.filter(each => each.task === task && memberOf(each.process) === name).map(({ atMs }) => atMs)
        const gaps = [...times, endMs].map((atMs, i) => atMs - (times[i - 1] ?? calm.atMs))
        const stalledMs = Math.round(gaps.filter(ms => ms > STALL_MS).reduce((sum, ms) => sum + ms, 0))
        if (2 * stalledMs > calm.ms)
          yield { process: name, what: `completed no ${task} for ${stalledMs} of the ${calm.ms} calm ms ${at(calm)}` }
      }
    }
  }
}

function tasksOf({ layout }: DrillHistory, name: string, names: readonly string[]): string[] {
  if (layout.program === 'lan') return names.map(sender => `message from ${sender}`)
  if (layout.program === 'ledger') return ['payment']
  if (layout.program === 'transfers') return names.filter(each => each !== name).map(payee => `transfer to ${payee}`)
  return isDedicated(layout, name) ? ['health check'] : ['write', 'read', 'lock']
}

/** Those of the members that have not both begun and completed each of their tasks in that time. */
function idle(history: DrillHistory, names: readonly string[], fromMs: number, toMs: number): Finding[] {
  const done = history.all('done').filter(({ sinceMs, atMs }) => sinceMs >= fromMs && atMs <= toMs)
  return names.flatMap(name => {
    const lacks = (task: string) => !done.some(each => each.task === task && memberOf(each.process) === name)
    const missing = tasksOf(history, name, names).filter(lacks)
    const what = `completed no ${missing.join(', no ')} between ${Math.round(fromMs)} and ${Math.round(toMs)} ms`
    return missing.length > 0 ? { process: name, what } : []
  })
}
