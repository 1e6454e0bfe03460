import type { ServerResponse } from 'node:http'
import { Group } from 'tutti'
import { listenTo } from '../../recipes/shared-listeners.js'
import { left, type MemberAbsence } from './absence.js'
import { Outages } from './outages.js'
import { type Overview, ReportCollector } from './overview.js'
import { HTML } from './page.js'
import { beginEvents, type Responses, respond, sendEvent } from './responses.js'
import { ViewHistory } from './view-history.js'
import { type Surveyed, watchInto } from './watch.js'

const RECORD_MS = 1_000
/** A page that connects gets the last overview only if it is newer than this. It is older after a stall. */
const FRESH_MS = 1_500

const respondPage = (response: ServerResponse): void => respond(response, 200, 'text/html; charset=utf-8', HTML)

const respondAbsence = (response: ServerResponse, absence: MemberAbsence): void =>
  respond(response, 503, 'application/json', JSON.stringify(absence))

/** The page of a member that is not in its group. It shows the reason, and keeps asking. */
export const absentPage = (absence: () => MemberAbsence): Responses => ({
  '/': respondPage,
  '/events': response => respondAbsence(response, absence()),
})

/**
 * Serves the monitoring page and the overviews that it shows. The group is surveyed while a page is open, or
 * continuously. A member records its own views and outages all the time, which needs no packets.
 */
export class LivePage {
  readonly #group: Surveyed
  /** Undefined for an observer. */
  readonly #member: Group | undefined
  readonly #clients = new Set<ServerResponse>()
  readonly #history = new ViewHistory()
  readonly #outages = new Outages()
  #isContinuous = false
  #last: { readonly overview: Overview; readonly atMs: number } | undefined
  #stop: (() => void) | undefined
  #recorder: NodeJS.Timeout | undefined

  constructor(group: Surveyed) {
    this.#group = group
    this.#member = group instanceof Group ? group : undefined
    if (this.#member)
      listenTo(this.#member, 'left', () => {
        for (const client of this.#clients) client.end()
        this.#clients.clear()
        this.#update()
      })
    this.#update()
  }

  get responses(): Responses {
    return { '/': respondPage, '/events': response => this.#open(response) }
  }

  /** Keeps surveying while no page is open, so that the history has no gaps. */
  surveyUntil(signal: AbortSignal | undefined): void {
    if (signal?.aborted) return
    this.#isContinuous = true
    this.#update()
    signal?.addEventListener('abort', () => {
      this.#isContinuous = false
      this.#update()
    })
  }

  get #hasLeft(): boolean {
    return this.#member?.internals.lifecycle.isClosed ?? false
  }

  #open(response: ServerResponse): void {
    if (this.#hasLeft) {
      respondAbsence(response, left(this.#group.name, this.#member!.internals.lifecycle.error.cause))
      return
    }
    beginEvents(response)
    response.on('close', () => {
      this.#clients.delete(response)
      this.#update()
    })
    this.#clients.add(response)
    if (this.#last && Date.now() - this.#last.atMs < FRESH_MS) this.#send(response, this.#last.overview)
    this.#update()
  }

  #send(client: ServerResponse, overview: Overview): void {
    sendEvent(client, { ...overview, outages: this.#outages.all })
  }

  /** Starts or stops the surveys and the records. */
  #update(): void {
    const isWatched = !this.#hasLeft && (this.#clients.size > 0 || this.#isContinuous)
    if (isWatched) this.#stop ??= this.#survey()
    else {
      this.#stop?.()
      this.#stop = undefined
      this.#last = undefined
    }
    if (this.#member ? !this.#hasLeft : isWatched) this.#recorder ??= this.#startRecords()
    else {
      clearInterval(this.#recorder)
      this.#recorder = undefined
      this.#outages.pause(Date.now())
    }
  }

  #survey(): () => void {
    return watchInto(new ReportCollector(this.#group.name, this.#history), this.#group, overview => {
      this.#last = { overview, atMs: Date.now() }
      for (const client of this.#clients) this.#send(client, overview)
    })
  }

  #startRecords(): NodeJS.Timeout {
    // A stall counts from here.
    this.#outages.note(undefined, Date.now())
    return setInterval(() => this.#record(), RECORD_MS).unref()
  }

  #record(): void {
    const nowMs = Date.now()
    if (this.#member) {
      const { ownReport, reachesQuorum } = this.#member.internals
      this.#history.add(ownReport, nowMs)
      this.#outages.note(reachesQuorum ? undefined : `${ownReport.name} had no quorum`, nowMs)
    } else this.#outages.note(this.#last && problemIn(this.#last.overview), nowMs)
  }
}

/** What an observer knows of an outage. */
function problemIn({ views, outside, alerts, waits, health }: Overview): string | undefined {
  if (views.length + outside.length === 0) return alerts.length > 0 ? 'no member answered' : undefined
  const lacksQuorum = (health ? waits : alerts).some(({ reason }) => reason === 'no-quorum' || reason === 'no-view')
  return lacksQuorum ? 'no member that answered had a quorum' : undefined
}
