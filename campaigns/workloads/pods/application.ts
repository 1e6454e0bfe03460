import type { TuttiError } from '../../../src/base/errors.js'
import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import type { PodEvent, PodHistory } from './history.js'

export const WRITE_MS = 700
/** The codes with which a write may fail while members come and go. */
const WRITE_FAILURES = ['ERR_TUTTI_FATE_UNKNOWN', 'ERR_TUTTI_EXCLUDED', 'ERR_TUTTI_LEFT']

export interface PodStage {
  readonly clock: { readonly nowMs: number }
  readonly history: PodHistory
  readonly timeline: Timeline
}

/** The program of a pod. Unless it is a dedicated server, it keeps writing new keys to a map. */
export class PodApplication implements Application {
  readonly process: HostProcess
  map: ReplicatedMap<number> | undefined
  isWriting = true
  readonly #stage: PodStage
  /** When the last write that has been confirmed was made. */
  #wroteAtMs = -Infinity
  #owesWriteFromMs = 0

  constructor(process: HostProcess, stage: PodStage, options: JoinOptions) {
    this.process = process
    this.#stage = stage
    this.#run(options).catch(error => {
      if (process.isRunning && !process.isLeaving) stage.timeline.onFailed(process.id, error)
    })
  }

  get isReady(): boolean {
    return this.process.options.witness === true || this.map !== undefined
  }

  get unfinished(): string | undefined {
    return this.process.options.witness || this.#wroteAtMs >= this.#owesWriteFromMs ? undefined : 'cannot write'
  }

  /** It is `unfinished` until a write that it makes from now on is confirmed. */
  demandWrite(): void {
    this.#owesWriteFromMs = this.#stage.clock.nowMs
  }

  get #event(): PodEvent {
    return { process: this.process.id, atMs: this.#stage.clock.nowMs }
  }

  async #run(options: JoinOptions): Promise<void> {
    const { process } = this
    const { history, timeline } = this.#stage
    const group = await process.join({
      ...options,
      waiting: ({ call, reason, members, remedy }) => {
        history.waits.push({ ...this.#event, reason, members })
        timeline.note(process.id, `${call} waits (${reason}): ${remedy}`)
      },
    })
    group.on('view', ({ id, lineage, members }) =>
      timeline.note(
        process.id,
        `is in view ${id} of ${lineage.slice(-4)}: ${members.map(({ name }) => name).join(' ')}`,
      ),
    )
    group.on('batch', () => {})
    group.on('error', error => timeline.onFailed(process.id, error))
    group.on('rejoining', (_, reason) => {
      history.exclusions.push({ ...this.#event, reason })
      timeline.count(process.id, `exclusions: ${reason}`)
    })
    if (options.witness) return
    this.map = await process.release.ReplicatedMap.open<number>(group, 'orders')
    for (let n = 0; this.isWriting && process.isRunning && !process.isLeaving; n++) {
      await this.#write(this.map, `${process.id}/${n}`)
      await process.sleep(WRITE_MS)
    }
  }

  async #write(map: ReplicatedMap<number>, key: string): Promise<void> {
    const { history, clock } = this.#stage
    const atMs = clock.nowMs
    try {
      await map.set(key, 1)
    } catch (error) {
      if (WRITE_FAILURES.includes((error as TuttiError).code)) return
      throw error
    }
    this.#wroteAtMs = atMs
    history.writes.push({ ...this.#event, key })
  }
}
