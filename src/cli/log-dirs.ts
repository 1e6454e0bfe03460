import { closeSync, openSync, readdirSync, readSync } from 'node:fs'
import { decodeFileHeader, FILE_HEADER_BYTES, isLogFile } from '../log/segment.js'

const DATA = 'data'

/** Where `tutti serve` keeps its log without --log. */
export const defaultLogDir = (name: string): string => `${DATA}/${name}`

export const hasLogFiles = (dir: string): boolean => entriesOf(dir).some(isLogFile)

/** The names of the servers whose default directories have a log of that group. */
export const serversWithLogs = (group: string): string[] =>
  entriesOf(DATA).filter(name => {
    const dir = defaultLogDir(name)
    return entriesOf(dir).some(file => isLogFile(file) && groupOf(`${dir}/${file}`) === group)
  })

function entriesOf(dir: string): string[] {
  try {
    return readdirSync(dir)
  } catch (error) {
    // A volume may have a folder lost+found, which only root can read.
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'ENAMETOOLONG'].includes((error as NodeJS.ErrnoException).code!)) return []
    throw error
  }
}

function groupOf(path: string): string | undefined {
  const header = Buffer.alloc(FILE_HEADER_BYTES)
  const fd = openSync(path, 'r')
  try {
    return decodeFileHeader(header.subarray(0, readSync(fd, header)))?.group
  } finally {
    closeSync(fd)
  }
}
