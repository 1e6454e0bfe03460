import type { MemberReport } from 'tutti'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { type Overview, ReportCollector } from './overview.js'

/** A `Group`, or an `Observer`, which is not a member. */
export interface Surveyed {
  readonly name: string
  /**
   * Asks the other members for their reports, which arrive as 'report' events. A member also returns its own report.
   */
  survey(): MemberReport | undefined
  on(event: 'report', listener: (report: MemberReport) => void): unknown
  off(event: 'report', listener: (report: MemberReport) => void): unknown
}

/** The time between two surveys. Members answer at most once a second. */
const SURVEY_MS = 1_100
/** How long the answers may take. */
const ANSWER_MS = 200
/**
 * A timer of about a second that takes this long shows that the process has stalled, or its host has slept.
 * @internal
 */
export const STALL_MS = 4_000

/**
 * Surveys a group about once a second, and calls the listener with each overview.
 * @returns a function that stops the surveys
 */
export function watch(group: Surveyed, listener: (overview: Overview) => void): () => void {
  refuseForeignGroup(group)
  return watchInto(new ReportCollector(group.name), group, listener)
}

/** @internal */
export function watchInto(
  reports: ReportCollector,
  group: Surveyed,
  listener: (overview: Overview) => void,
): () => void {
  const add = (report: MemberReport) => reports.add(report)
  let answers: NodeJS.Timeout | undefined
  let beganAtMs = Date.now()
  const survey = () => {
    // What this process knows right after a stall is as old as the stall, so that survey gives no overview.
    const beforeMs = beganAtMs
    beganAtMs = Date.now()
    reports.begin()
    const own = group.survey()
    if (own) reports.add(own)
    answers = setTimeout(() => {
      const overview = reports.end()
      if (Date.now() - beforeMs < STALL_MS) listener(overview)
    }, ANSWER_MS)
  }
  group.on('report', add)
  const surveys = setInterval(survey, SURVEY_MS)
  survey()
  return () => {
    clearInterval(surveys)
    clearTimeout(answers)
    group.off('report', add)
  }
}
