import { type Disk, type DiskEntry, type InRoom, logError, writeStream } from './disk.js'

/*
 * Before a member removes messages that its group lacks, it writes a backup of its log into the log's directory. The
 * name has a serial number, and a key for the content, because a transfer that breaks off can remove the same messages
 * again.
 */
const NAME = /^removed-(\d+)-([\da-f-]+)\.backup$/
/** The name of the file while it is being written. Opening the log deletes such a file. */
export const REMOVED_DRAFT = 'removed.tmp'

export const REMOVED_FILE_BYTES_MAX = 128 << 20
/** Beyond these limits, the oldest files are deleted. */
const TOTAL_BYTES_MAX = 2 * REMOVED_FILE_BYTES_MAX
const FILES_MAX = 8

export interface RemovedFile extends DiskEntry {
  readonly serial: number
  readonly key: string
}

/** From the oldest to the newest. */
export function removedFiles(entries: readonly DiskEntry[]): RemovedFile[] {
  const files = entries.flatMap(entry => {
    const [, serial, key] = NAME.exec(entry.name) ?? []
    return key === undefined ? [] : [{ ...entry, serial: Number(serial), key }]
  })
  return files.sort((a, b) => a.serial - b.serial)
}

/** See `LogPort.keep`. */
export async function saveRemoved(
  disk: Disk,
  key: string,
  bytes: AsyncIterable<Uint8Array>,
  inRoom: InRoom,
): Promise<string> {
  const before = removedFiles(await disk.list())
  const same = before.find(file => file.key === key)
  if (same !== undefined) return `${disk.path}/${same.name}`
  const name = `removed-${(before.at(-1)?.serial ?? 0) + 1}-${key}.backup`
  let totalBytes: number
  try {
    const file = await inRoom(() => disk.open(REMOVED_DRAFT, 0))
    totalBytes = await writeStream(file, bytes, 0, inRoom).finally(() => file.close())
    await disk.rename(REMOVED_DRAFT, name)
    await disk.sync()
  } catch (error) {
    await disk.remove(REMOVED_DRAFT).catch(() => {})
    throw logError(disk, name, error)
  }
  for (const [newer, file] of before.toReversed().entries()) {
    totalBytes += file.bytes
    // An operator may have moved it away meanwhile.
    if (newer + 1 >= FILES_MAX || totalBytes > TOTAL_BYTES_MAX) await disk.remove(file.name).catch(() => {})
  }
  return `${disk.path}/${name}`
}
