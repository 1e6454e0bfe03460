import type { TuttiError } from '../../../src/base/errors.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { StateMachine } from '../../../src/services/machines/contract.js'
import type { Replica } from '../../../src/services/replica/replica.js'
import { isRefusalOfLeaver } from '../../cluster/faults.js'
import type { HostProcess } from '../../cluster/process.js'
import { RecordingApplication, type RecordingStage } from '../../cluster/recording-application.js'
import type { LedgerCall, MachinesObservation } from './history.js'
import type { LedgerChange, LedgerState } from './ledger.js'

/** What the applications of one run share. */
export interface MachinesStage extends RecordingStage<MachinesObservation> {
  readonly options: JoinOptions
  drawMachine(): StateMachine<LedgerState, LedgerChange, number>
}

/** One process. It posts to a ledger through the public API, and records the results. */
export class LedgerUser extends RecordingApplication<MachinesObservation, MachinesStage> {
  #ledger: Replica<LedgerState, LedgerChange, number> | undefined

  constructor(process: HostProcess, stage: MachinesStage) {
    super(process, stage)
    void this.track(this.#open().catch(error => isRefusalOfLeaver(error, process) || this.onFailed(error)))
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
      this.note({ type: 'reject', code: error.code ?? error.message, isLeaving, ...call })
    }
    this.note({ type: 'call', ...call })
    const sent = this.#ledger!.send({ id }, kind === 'id' ? { id } : {})
    void this.track(sent.then(result => this.note({ type: 'return', result, ...call }), rejected))
  }

  async #open(): Promise<void> {
    const group = await this.process.join(this.stage.options)
    group.on('error', error => this.onFailed(error))
    group.on('view', ({ id, members }) =>
      this.note({ type: 'note', text: `view ${id}: ${members.map(each => each.name)}` }),
    )
    this.#ledger = await group.replicate('ledger', this.stage.drawMachine())
    this.#ledger.on('discarded', () => this.note({ type: 'discarded', hasLog: this.stage.options.log !== undefined }))
  }
}
