import { isLogFile } from '../src/log/segment.js'
import type { SimDisk } from '../src/sim/sim-disk.js'
import { SimFile } from '../src/sim/sim-file.js'

/** What can happen to a file. Each returns its new content, if it still exists. `at` is an offset in it. */
export const DAMAGES = {
  deleted: (): undefined => undefined,
  emptied: (): Uint8Array => new Uint8Array(0),
  truncated: (bytes: Uint8Array, at: number): Uint8Array => bytes.subarray(0, at),
  corrupted: (bytes: Uint8Array, at: number): Uint8Array => bytes.map((byte, i) => (i === at ? byte ^ 1 : byte)),
} as const

export type Damage = keyof typeof DAMAGES

export const logFilesOf = (disk: SimDisk): string[] => [...disk.files.keys()].filter(isLogFile).sort()

/** Damages a file that no process is writing. @param share  of the file that precedes the damage */
export function damageFile(disk: SimDisk, name: string, damage: Damage, share: number): void {
  const bytes = disk.files.get(name)!.read(0, Infinity)
  replaceFile(disk, name, DAMAGES[damage](bytes, Math.floor(share * bytes.length)))
}

/** Replaces or deletes a file for good, so that no power cut brings the old one back. */
export function replaceFile(disk: SimDisk, name: string, bytes: Uint8Array | undefined): void {
  const file = new SimFile()
  file.write(bytes ?? new Uint8Array(0), 0)
  file.sync(file.changes)
  disk.link(files => (bytes === undefined ? files.delete(name) : files.set(name, file)))
  disk.sync(disk.changes)
}
