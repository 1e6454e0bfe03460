import type { EpochMembers } from '../../base/delivery.js'
import { FETCHING_LEVEL, GRAPH_LEVEL, type Upgrade } from '../../protocol/byzantine/epochs/upgrade.js'
import type { StateMessage } from './state-table.js'

export type LevelMessage = Extract<StateMessage, readonly [string, Uint8Array]>

/** By the kind of message: the level that it starts. Only stored history has the kind `upgrade`. */
export const LEVEL_OF = { graphs: GRAPH_LEVEL, upgrade: FETCHING_LEVEL } as const

/** Proposes and judges the certificates that start a level, within one epoch. */
export class LevelStarter {
  readonly #upgrade: Upgrade
  readonly #epoch: EpochMembers
  /** Only a block's first certificate of each kind is verified, or a faulty member could send thousands. */
  readonly #judgedBlocks = { graphs: new WeakSet<Uint8Array>(), upgrade: new WeakSet<Uint8Array>() }
  #hasProposed = false

  constructor(upgrade: Upgrade, epoch: EpochMembers) {
    this.#upgrade = upgrade
    this.#epoch = epoch
  }

  /** The message that starts level 3, unless that is the `current` one or this member has proposed it before. */
  takeProposal(current: number): LevelMessage | undefined {
    if (current >= GRAPH_LEVEL || this.#hasProposed) return undefined
    const { certificate } = this.#upgrade
    if (certificate === undefined) return undefined
    this.#hasProposed = true
    return ['graphs', certificate]
  }

  judge([kind, certificate]: LevelMessage, block: Uint8Array, current: number): 'valid' | 'forged' | 'ignored' {
    if (LEVEL_OF[kind] <= current || this.#judgedBlocks[kind].has(block)) return 'ignored'
    this.#judgedBlocks[kind].add(block)
    return this.#epoch.certifies(LEVEL_OF[kind], certificate) ? 'valid' : 'forged'
  }
}
