import { type Group, TuttiError } from 'tutti'
import { checkSignal } from '../../base/async.js'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { healthText } from '../../base/health.js'
import { JOINS } from '../../base/join-progress.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import { listenTo } from '../../recipes/shared-listeners.js'
import { failed, joining } from './absence.js'
import { absentPage, LivePage } from './live-page.js'
import { metricsText } from './metrics.js'
import { type Listener, listener, type Responses, respond, respondJson, respondText } from './responses.js'
import type { Surveyed } from './watch.js'

export type { Alert } from './alerts.js'
export { registerOpenTelemetry, registerPrometheus } from './metrics.js'
export type { MemberOverview, Overview, ViewOverview, Wait } from './overview.js'
export type { Listener } from './responses.js'
export type { PastView } from './view-history.js'
export { type Surveyed, watch } from './watch.js'

/**
 * Returns a request listener for `http.createServer` or Express that serves the state of a group to people and to
 * monitoring systems. It is read-only, but has no authentication, so listen on 127.0.0.1 or put it behind a proxy.
 *
 * | path | response |
 * | --- | --- |
 * | `/` | a live page with all members |
 * | `/view` | the view, as JSON |
 * | `/stats` | the counters of this member, as JSON |
 * | `/healthz` | status 200; 503 without a quorum, while a disk hangs or is full, or while the log lacks the history |
 * | `/metrics` | metrics for Prometheus |
 * | `/events` | server-sent events, each with an `Overview` |
 */
export function observe(group: Group | Promise<Group>): Listener {
  const progress = 'then' in group ? JOINS.get(group) : undefined
  let responses = { ...unavailable('this member has not joined the group yet'), ...absentPage(() => joining(progress)) }
  const begin = (member: Group) => {
    refuseForeignGroup(member)
    const page = new LivePage(member).responses
    const onLeft = () => {
      responses = { ...unavailable('this member has left the group'), ...page }
    }
    responses = { ...responsesOf(member), ...page }
    if (member.internals.lifecycle.isClosed) onLeft()
    else listenTo(member, 'left', onLeft)
  }
  if ('then' in group) {
    group.then(begin).catch((error: Error) => {
      const page = absentPage(() => failed(progress?.group, error))
      responses = { ...unavailable(`this member could not join the group: ${error.message}`), ...page }
    })
  } else begin(group)
  return listener(() => responses)
}

export interface PageOptions {
  /**
   * If true, surveys the group even while no page is open, so that an observer's history has no gaps. This keeps the
   * process alive.
   */
  readonly continuous?: boolean | undefined
  /** Ends the continuous surveys. */
  readonly signal?: AbortSignal | undefined
}

const PAGE_OPTIONS = new Set(['continuous', 'signal'])

/** Serves only the live page. Unlike `observe`, it also accepts an `Observer`. */
export function observePage(group: Surveyed, options?: PageOptions): Listener {
  rejectUnknownOptions('observePage', options ?? {}, PAGE_OPTIONS)
  const { continuous = false, signal } = options ?? {}
  if (typeof continuous !== 'boolean')
    throw new TuttiError('ERR_TUTTI_OPTION', `continuous must be true or false, not a ${typeof continuous}`)
  checkSignal(signal)
  refuseForeignGroup(group)
  const page = new LivePage(group)
  if (continuous) page.surveyUntil(signal)
  const { responses } = page
  return listener(() => responses)
}

function responsesOf(group: Group): Responses {
  return {
    '/view': response => {
      const { view, self, leader, hasQuorum } = group
      respondJson(response, { group: group.name, ...view, self: self.name, leader: leader?.name ?? null, hasQuorum })
    },
    '/stats': response => respondJson(response, group.stats()),
    '/healthz': response => {
      const problem = problemOf(group)
      respondText(response, problem === undefined ? 200 : 503, problem ?? okText(group))
    },
    '/metrics': response => respond(response, 200, 'text/plain; version=0.0.4; charset=utf-8', metricsText(group)),
  }
}

/**
 * A Byzantine group with faulty members still works, and a restart would only make things worse, so it counts as
 * healthy.
 */
function okText(group: Group): string {
  const { health } = group.stats()
  return health === null || health.faultsLeft === health.faultsMax ? 'ok' : `ok, but ${healthText(health)}`
}

/** Returns the reason why this member cannot serve its application, if there is one. */
function problemOf(group: Group): string | undefined {
  const { diskFault, awaitedDisks, health, history } = group.stats()
  if (diskFault === 'hung' || diskFault === 'full') return `the disk of this member's log is ${diskFault}`
  if (!group.hasQuorum) return `this member has no quorum${health === null ? '' : `: ${healthText(health)}`}`
  // A convicted member may still vote.
  const voters = health?.members.filter(({ condition }) => condition === 'up' || condition === 'behind')
  if (health !== null && voters!.length <= 2 * health.faultsMax) return `too few members vote: ${healthText(health)}`
  if (awaitedDisks.length > 0) return `the group waits for the disk of ${awaitedDisks.join(', ')}`
  if (history === null || history.state === 'whole') return undefined
  const lack = `this server lacks the history before message ${history.index + 1}`
  return `${lack}, and ${history.state === 'fetching' ? 'is fetching it' : 'waits for an absent server that may have it'}`
}

function unavailable(reason: string): Responses {
  const answer: Responses[string] = response => respondText(response, 503, reason)
  return Object.fromEntries(['/view', '/stats', '/healthz', '/metrics'].map(path => [path, answer]))
}
