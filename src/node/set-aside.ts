import { mkdir } from 'node:fs/promises'
import { join } from 'node:path'
import type { Disk } from '../log/disk.js'
import { numbered } from '../log/scan.js'

/** Moves the files of a log to a new folder in its directory, and returns the path of the folder. */
export async function setAside(disk: Disk): Promise<string> {
  const folder = `aside-${new Date().toISOString().replaceAll(/[:.]/g, '-')}`
  await mkdir(join(disk.path, folder))
  const entries = await disk.list()
  // In this sequence a crash leaves a whole log or a damaged one, but none that has forgotten its last votes.
  for (const { name } of [...numbered(entries, 'checkpoint'), ...numbered(entries, 'segment')]) {
    await disk.rename(name, join(folder, name))
    await disk.sync()
  }
  return join(disk.path, folder)
}
