import type { ServerResponse } from 'node:http'
import { type Overview, ReportCollector } from './overview.js'
import { HTML } from './page.js'
import { beginEvents, type Responses, respond, sendEvent } from './responses.js'
import { ViewHistory } from './view-history.js'
import { type Surveyed, watchInto } from './watch.js'

/**
 * Serves the monitoring page and the overviews that it shows. The group is surveyed while a page is open, or
 * continuously.
 */
export class LivePage {
  readonly #group: Surveyed
  readonly #clients = new Set<ServerResponse>()
  readonly #history = new ViewHistory()
  #isContinuous = false
  #last: Overview | undefined
  #stop: (() => void) | undefined

  constructor(group: Surveyed) {
    this.#group = group
  }

  get responses(): Responses {
    return {
      '/': response => respond(response, 200, 'text/html; charset=utf-8', HTML),
      '/events': response => this.#open(response),
    }
  }

  /** Keeps surveying while no page is open, so that the history has no gaps. */
  surveyUntil(signal: AbortSignal | undefined): void {
    if (signal?.aborted) return
    this.#isContinuous = true
    this.#survey()
    signal?.addEventListener('abort', () => {
      this.#isContinuous = false
      this.#stopIfUnwatched()
    })
  }

  /** Ends the streams of all pages. */
  close(): void {
    for (const client of this.#clients) client.end()
  }

  #open(response: ServerResponse): void {
    beginEvents(response)
    response.on('close', () => {
      this.#clients.delete(response)
      this.#stopIfUnwatched()
    })
    this.#clients.add(response)
    if (this.#last) sendEvent(response, this.#last)
    this.#survey()
  }

  #survey(): void {
    this.#stop ??= watchInto(new ReportCollector(this.#group.name, this.#history), this.#group, overview => {
      this.#last = overview
      for (const client of this.#clients) sendEvent(client, overview)
    })
  }

  #stopIfUnwatched(): void {
    if (this.#clients.size > 0 || this.#isContinuous) return
    this.#stop?.()
    this.#stop = undefined
    this.#last = undefined
  }
}
