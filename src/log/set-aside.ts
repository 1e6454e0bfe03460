import { type Disk, removeIfPresent } from './disk.js'
import { rotatedFiles } from './rotated-files.js'
import { numbered } from './scan.js'
import { GUARD } from './segment.js'

/** Moves the files of a log to a new folder in its directory, and returns the path of the folder. */
export async function setAside(disk: Disk, folder: string): Promise<string> {
  const entries = await disk.list()
  // In this sequence a crash leaves a whole log or a damaged one, but none that has forgotten its last votes.
  const files = [...numbered(entries, 'segment'), ...numbered(entries, 'checkpoint'), ...rotatedFiles(entries)]
  // The guard goes first, because it would count as damage if it stayed alone. The next one then has its room.
  if (entries.some(({ name }) => name === GUARD)) {
    if (files.length > 0) await removeIfPresent(disk, GUARD)
    else await disk.rename(GUARD, `${folder}/${GUARD}`)
    await disk.sync()
  }
  for (const { name } of files) {
    await disk.rename(name, `${folder}/${name}`)
    await disk.sync()
  }
  return `${disk.path}/${folder}`
}
