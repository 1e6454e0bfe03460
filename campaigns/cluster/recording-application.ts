import type { TuttiError } from '../../src/base/errors.js'
import type { Observation, ProcessObservation } from './history.js'
import type { Application, HostProcess } from './process.js'

/** Where the applications of one run record what they see. */
export interface RecordingStage<All extends Observation> {
  record(process: string, observation: All | ProcessObservation): void
}

/** An application that records what it does and sees until its process ends. */
export class RecordingApplication<All extends Observation, Stage extends RecordingStage<All>> implements Application {
  readonly process: HostProcess
  protected readonly stage: Stage
  #pending = 0

  constructor(process: HostProcess, stage: Stage) {
    this.process = process
    this.stage = stage
  }

  get unfinished(): string | undefined {
    return this.#pending > 0 ? `waits for ${this.#pending} calls` : undefined
  }

  onPaused(ms: number, how: 'pause' | 'suspend'): void {
    this.note({ type: 'pause', ms, how })
  }

  onStopped(how: string): void {
    this.stage.record(this.process.id, { type: 'stop', how })
  }

  protected note(observation: All | ProcessObservation): void {
    if (this.process.isRunning) this.stage.record(this.process.id, observation)
  }

  protected onFailed({ code, message }: TuttiError): void {
    this.note({ type: 'error', code, message })
  }

  /** The application is `unfinished` until the call settles. A rejection is recorded as an error. */
  protected async track(call: Promise<unknown>): Promise<void> {
    this.#pending++
    await call.catch(error => this.onFailed(error))
    this.#pending--
  }
}
