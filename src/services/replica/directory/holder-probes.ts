import { stakeholdersOf } from '../../../wire/stakeholders.js'
import type { LocalStates } from '../locator.js'
import type { DirectoryRound } from './directory-round.js'

const PROBE_MS = 1_000

/**
 * Probes the absent holders for which this member's copies wait. "Port unreachable" shows that a process has ended, and
 * its copy with it. A group with `servers` trusts only this host, because a firewall can answer for another one.
 */
export class HolderProbes {
  readonly #states: LocalStates
  readonly #currentRound: () => DirectoryRound | undefined
  #isProbing = false

  constructor(states: LocalStates, currentRound: () => DirectoryRound | undefined) {
    this.#states = states
    this.#currentRound = currentRound
  }

  /** Probes at intervals, also in later rounds, until no holder is awaited. */
  start(): void {
    const round = this.#currentRound()
    if (this.#isProbing || round === undefined) return
    const { driver } = this.#states.context
    const trustsAllHosts = stakeholdersOf(this.#states.position.view) === 0
    const awaited = this.#states
      .copies()
      .flatMap(({ name }) => round.directory?.awaited(name) ?? [])
      .filter(holder => trustsAllHosts || this.#states.oneHost.isLocal(holder))
    if (awaited.length === 0) return
    for (const [process, endpoint] of new Map(awaited.map(({ process, endpoint }) => [process, endpoint])))
      driver.probe(endpoint, () => this.#currentRound() === round && round.notices.send(['dead', round.id, process]))
    this.#isProbing = true
    driver.after(PROBE_MS, () => {
      this.#isProbing = false
      this.start()
    })
  }
}
