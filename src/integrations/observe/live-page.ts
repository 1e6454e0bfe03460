import type { ServerResponse } from 'node:http'
import type { Overview } from './overview.js'
import { HTML } from './page.js'
import { beginEvents, type Responses, respond, sendEvent } from './responses.js'
import { type Surveyed, watch } from './watch.js'

/** The page with the group, and the overviews that it shows. The group is surveyed as long as a page is open. */
export class LivePage {
  readonly #group: Surveyed
  readonly #clients = new Set<ServerResponse>()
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

  /** Ends the streams of all pages. */
  close(): void {
    for (const client of this.#clients) client.end()
  }

  #open(response: ServerResponse): void {
    beginEvents(response)
    response.on('close', () => this.#closed(response))
    this.#clients.add(response)
    if (this.#last) sendEvent(response, this.#last)
    this.#stop ??= watch(this.#group, overview => {
      this.#last = overview
      for (const client of this.#clients) sendEvent(client, overview)
    })
  }

  #closed(response: ServerResponse): void {
    this.#clients.delete(response)
    if (this.#clients.size > 0) return
    this.#stop?.()
    this.#stop = undefined
    this.#last = undefined
  }
}
