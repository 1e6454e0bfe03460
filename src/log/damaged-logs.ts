// Rule R26 is defined in docs/internals/recovery.md.

import type { DamagedLogFate, DamagedLogHandler } from '../base/ports.js'
import { type Disk, type InRoom, isFullError } from './disk.js'
import { remainsOf } from './remains.js'
import { isLogFile } from './segment.js'

const FOLDER = /^damaged-[\da-f]{8}$/

/** The folder for the damaged log that a log with this salt replaces. */
export const damagedFolder = (salt: number): string => `damaged-${salt.toString(16).padStart(8, '0')}`

/**
 * The damaged logs that a member has set aside. They stay for the operator until a write needs their room. Even then,
 * one is deleted only if a quorum has supplied a log of the same lineage, because it may be the last copy of its
 * messages otherwise (R26).
 */
export class DamagedLogs {
  /** Nothing is deleted without it. */
  handler: DamagedLogHandler | undefined
  readonly #disk: Disk
  #deletions = 0
  #deleting: Promise<boolean> | undefined
  /** By folder: why it has stayed, and beside which lineage. A full disk asks again every second. */
  readonly #kept = new Map<string, { readonly fate: DamagedLogFate; readonly lineage: string | undefined }>()

  constructor(disk: Disk) {
    this.#disk = disk
  }

  /** Repeats a write that finds the disk full, for as long as a damaged log can make room. */
  readonly fit: InRoom = async write => {
    for (;;) {
      const deletions = this.#deletions
      try {
        return await write()
      } catch (error) {
        if (!isFullError(error) || this.handler === undefined) throw error
        // Two writes can fail together, and one folder may be enough for both.
        if (deletions !== this.#deletions) continue
        this.#deleting ??= this.#deleteOldest(this.handler).finally(() => {
          this.#deleting = undefined
        })
        if (!(await this.#deleting)) throw error
      }
    }
  }

  /** Resolves to false if no folder can be deleted. */
  async #deleteOldest(handler: DamagedLogHandler): Promise<boolean> {
    for (const folder of (await this.#disk.folders()).filter(name => FOLDER.test(name))) {
      const [lineage, before] = [handler.suppliedLineage(), this.#kept.get(folder)]
      if (before?.fate === 'foreign' && before.lineage === lineage) continue
      const path = `${this.#disk.path}/${folder}`
      const report = (fate: DamagedLogFate, error?: unknown): void => {
        if (fate === 'deleted') this.#kept.delete(folder)
        else this.#kept.set(folder, { fate, lineage })
        if (fate !== before?.fate) handler.report({ path, fate, error })
      }
      try {
        const files = (await this.#disk.list(folder)).map(({ name }) => name).filter(isLogFile)
        if (files.length === 0) continue
        if (lineage === undefined) report('unreplaced')
        else if (await this.#isForeign(folder, lineage, handler)) report('foreign')
        else {
          await this.#disk.removeFolder(folder, files)
          this.#deletions++
          report('deleted')
          return true
        }
      } catch (error) {
        report('undeletable', error)
      }
    }
    return false
  }

  /** Whether the log in the folder names only other lineages. The damage may have left it without any. */
  async #isForeign(folder: string, lineage: string, handler: DamagedLogHandler): Promise<boolean> {
    const files: Pick<Disk, 'list' | 'read'> = {
      list: () => this.#disk.list(folder),
      read: (name, at, length) => this.#disk.read(`${folder}/${name}`, at, length),
    }
    let namesOther = false
    for await (const remains of remainsOf(files)) {
      const lineages = handler.lineagesIn(remains)
      if (lineages.includes(lineage)) return false
      namesOther ||= lineages.length > 0
    }
    return namesOther
  }
}
