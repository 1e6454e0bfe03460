import type { TuttiError } from '../../../errors.js'
import type { JoinOptions } from '../../../runtime/join-options.js'
import type { StateMachine } from '../../../services/replica/options.js'
import type { Replica } from '../../../services/replica/replica.js'
import { isRefusalOfLeaver } from '../../cluster/faults.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { LedgerCall, MachinesObservation } from './history.js'
import type { LedgerChange, LedgerState } from './ledger.js'

/** What the applications of one run share. */
export interface MachinesStage {
  readonly options: JoinOptions
  machineOf(process: HostProcess): StateMachine<LedgerState, LedgerChange, number>
  record(process: string, observation: MachinesObservation): void
}

/** One process. It posts to a ledger through the public API, and records the results. */
export class LedgerUser implements Application {
  readonly process: HostProcess
  readonly #stage: MachinesStage
  #ledger: Replica<LedgerState, LedgerChange, number> | undefined
  #pending = 0

  constructor(process: HostProcess, stage: MachinesStage) {
    this.process = process
    this.#stage = stage
    this.#track(this.#open())
  }

  get unfinished(): string | undefined {
    return this.#pending > 0 ? `waits for ${this.#pending} calls` : undefined
  }

  get isReady(): boolean {
    return this.#ledger !== undefined && this.process.isActive
  }

  get ids(): string[] {
    return this.#ledger!.state.postings.map(({ id }) => id)
  }

  send(call: LedgerCall): void {
    const { kind, id } = call
    const rejected = (error: TuttiError): void => {
      const isLeaving = this.process.isLeaving || isRefusalOfLeaver(error, this.process)
      this.#note({ type: 'reject', code: error.code ?? error.message, isLeaving, ...call })
    }
    this.#note({ type: 'call', ...call })
    const sent = this.#ledger!.send({ id, isFull: kind !== 'plain' }, kind === 'id' ? { id } : {})
    this.#track(sent.then(result => this.#note({ type: 'return', result, ...call }), rejected))
  }

  stopped(text: string): void {
    this.#stage.record(this.process.id, { type: 'stop', text })
  }

  async #open(): Promise<void> {
    const group = await this.process.join(this.#stage.options)
    group.on('error', error => this.#failed(error))
    group.on('view', ({ id, members }) =>
      this.#note({ type: 'note', text: `view ${id}: ${members.map(each => each.name)}` }),
    )
    this.#ledger = await group.replicate('ledger', this.#stage.machineOf(this.process))
    this.#ledger.on('discarded', () => this.#note({ type: 'discarded', hasLog: this.#stage.options.log !== undefined }))
  }

  #track(call: Promise<void>): void {
    this.#pending++
    call.catch(error => isRefusalOfLeaver(error, this.process) || this.#failed(error)).finally(() => this.#pending--)
  }

  #failed({ code, message }: TuttiError): void {
    this.#note({ type: 'error', message: `${code}: ${message}` })
  }

  #note(observation: MachinesObservation): void {
    if (this.process.isRunning) this.#stage.record(this.process.id, observation)
  }
}
