import { setTimeout as delay } from 'node:timers/promises'
import { noLostEvent } from './checkers/feed.js'
import { conservedMoney } from './checkers/money.js'
import { RECOVERY_MS, unrecovered } from './checkers/progress.js'
import { settledTrace } from './checkers/trace.js'
import { troubledBy } from './fault.js'
import type { DrillHistory } from './history.js'
import { inflict, recorded } from './inflict.js'
import { HOSTS, membersOn } from './layout.js'
import type { Episode, Schedule, TimedFault } from './schedule.js'
import type { Site } from './site.js'
import { within } from './within.js'

const CALM_MS = 4_000
const TURN_MS_MAX = 2_500
const FRESH_GRANT_MS = 100

/** Plays a schedule. It stops where the group does not recover, because a later restart might rescue it. */
export async function play(site: Site, schedule: Schedule): Promise<void> {
  await start(site, schedule)
  if (!(await recovers(site))) return
  if (schedule.lateLinks === undefined) await stayCalm(site)
  for (const episode of schedule.episodes) {
    await awaitLock(site, episode)
    const strike = ({ fault, afterMs, forMs }: TimedFault) => delay(afterMs).then(() => inflict(site, fault, forMs))
    await Promise.all(episode.filter(({ hitsRecovery }) => !hitsRecovery).map(strike))
    await Promise.all(episode.filter(({ hitsRecovery }) => hitsRecovery).map(strike))
    if (!(await recovers(site))) return
  }
  await delay(Math.max(0, site.history().all('healed').at(-1)!.atMs + RECOVERY_MS - site.journal.nowMs))
  await stayCalm(site)
  await settle(site)
}

async function start(site: Site, { layout, lateLinks }: Schedule): Promise<void> {
  const names = membersOn(layout)
  // The guide to seats says to start extra processes only once the group runs.
  const extras = ['production', 'transfers'].includes(layout.program) ? names.splice(HOSTS.length) : []
  if (lateLinks === undefined) await site.each(names, member => member.start())
  else {
    await recorded(site, { kind: 'carrier', hosts: lateLinks.hosts }, async () => {
      const repair = site.network.take('carrier', lateLinks.hosts)
      await site.each(names, member => member.start())
      await delay(lateLinks.forMs).then(repair)
    })
  }
  if (extras.length > 0 && (await within(RECOVERY_MS, () => names.every(name => site.members[name].has('done')))))
    await site.each(extras, member => member.start())
}

/** Lets the first fault hit the holder of the lock, which chance would do in only a third of a seed's runs. */
async function awaitLock({ layout, journal, members }: Site, [{ fault }]: Episode): Promise<void> {
  if (layout.program !== 'production' && layout.program !== 'served') return
  const [troubled] = troubledBy(fault, layout)
  await within(TURN_MS_MAX, () => troubled.some(name => members[name].has('grant', journal.nowMs - FRESH_GRANT_MS)), 20)
}

/** The bound counts from the end of the last fault, or from the last start. */
function recovers(site: Site): Promise<boolean> {
  const history = site.history()
  const ends = history.all('fault').map(({ atMs, ms }) => atMs + ms)
  const starts = history.all('healed').length === 0 ? history.all('start').map(({ atMs }) => atMs) : []
  const healedMs = Math.max(...ends, ...starts)
  site.journal.record({ type: 'healed' }, 'drill', healedMs)
  return within(RECOVERY_MS, () => unrecovered(site.history(), healedMs, healedMs + RECOVERY_MS).length === 0, 250)
}

async function stayCalm({ journal }: Site): Promise<void> {
  journal.record({ type: 'calm', ms: CALM_MS })
  await delay(CALM_MS)
}

/** Waits for the messages that are on their way. */
async function settle(site: Site): Promise<void> {
  site.journal.record({ type: 'end' })
  if (['lan', 'transfers'].includes(site.layout.program))
    await site.each(membersOn(site.layout), member => member.signal('SIGUSR2'))
  await delay(500)
  const isSettled = (history: DrillHistory) =>
    [...settledTrace(history), ...conservedMoney(history), ...noLostEvent(history)].length === 0
  await within(RECOVERY_MS, () => isSettled(site.history()), 2_000)
}
