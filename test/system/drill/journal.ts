import { closeSync, openSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Entry, Observation } from './history.js'

const clockMs = (): number => Number(process.hrtime.bigint()) / 1e6

/** Collects the entries of a run: those of the drill itself, and those that each member writes to a file. */
export class Journal {
  readonly originMs = clockMs()
  readonly #folder: string
  readonly #entries: Entry[] = []
  readonly #files: { readonly fd: number; rest: string }[] = []

  constructor(folder: string) {
    this.#folder = folder
  }

  get nowMs(): number {
    return clockMs() - this.originMs
  }

  record(observation: Observation, process = 'drill', atMs = this.nowMs): void {
    this.#entries.push({ atMs, process, ...observation })
  }

  /** Opens the standard output and error of a process. The caller closes them. */
  openFor(process: string): number[] {
    const paths = ['stdout', 'stderr'].map(stream => join(this.#folder, `${process}.${stream}`))
    const fds = paths.map(path => openSync(path, 'a'))
    this.#files.push({ fd: openSync(paths[0], 'r'), rest: '' })
    return fds
  }

  /** All entries so far. Only those that one process has written are in order. */
  read(): readonly Entry[] {
    for (const file of this.#files) {
      const lines = (file.rest + readFileSync(file.fd, 'utf8')).split('\n')
      file.rest = lines.pop()!
      for (const line of lines) this.#entries.push(JSON.parse(line))
    }
    return this.#entries
  }

  close(): void {
    for (const { fd } of this.#files.splice(0)) closeSync(fd)
  }
}
