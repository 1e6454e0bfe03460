import type { Group, JoinOptions, MemoryPort } from 'tutti'
import { Simulation } from 'tutti/sim'
import type { Release } from '../../../src/sim/release.js'

/** The defaults in a heap of 128 MiB, at a thirty-second of the size, so that little data reaches each limit. */
export const HEAP_BYTES = 4 << 20
const CHECKPOINT_BYTES = 512 << 10

export const NAMES = ['a', 'b', 'c']
/** The README's options for production. */
export const LOGGED: JoinOptions = {
  servers: 3,
  confirm: 'majority',
  failureTimeoutMs: 3_000,
  log: { dir: 'log', checkpointBytes: CHECKPOINT_BYTES },
}

/** The application itself takes a tenth of the heap. */
const MEMORY: MemoryPort = {
  usedShare: () => 0.1,
  read: () => ({ heapBytes: HEAP_BYTES / 10, heapBytesMax: HEAP_BYTES, bufferBytes: 0, hostBytesMax: 8 * HEAP_BYTES }),
  watch: () => () => {},
}

/** Simulated members of one build, and what they cost. */
export class Deployment extends Simulation {
  readonly build: Release
  readonly #counts = { checkpoints: 0, bytesWritten: 0, decodedValues: 0 }
  readonly #seen = new WeakSet<object>()

  constructor(build: Release) {
    super({ seed: 1, path: 'trains' })
    this.build = build
    for (const name of NAMES) this.#meterDisk(name)
  }

  get counts(): Record<string, number> {
    return { ...this.#counts, datagrams: this.traffic.datagrams, bytesSent: this.traffic.wireBytes }
  }

  /** Lets no time pass. It has no logger, because some warnings are printed only without one. */
  member(name: string, options: JoinOptions): Promise<Group> {
    const open: Release['openGroup'] = (group, own, ports) =>
      this.build.openGroup(group, own, { ...ports, memory: MEMORY })
    return this.start('shop', { name, waiting() {}, ...options }, open)
  }

  async members(options: JoinOptions, names = NAMES): Promise<Group[]> {
    const groups = await this.all(names.map(name => this.member(name, options)))
    await this.runUntil(() => groups.every(({ view }) => view.members.length === names.length))
    return groups
  }

  all<T>(calls: Promise<T>[]): Promise<T[]> {
    return this.until(Promise.all(calls))
  }

  maps<V>(groups: Group[], name: string) {
    return this.all(groups.map(group => this.build.ReplicatedMap.open<V>(group, name)))
  }

  /** An object that no read has returned before has been decoded. */
  read(map, key: string) {
    const value = map.get(key)
    if (!this.#seen.has(value)) this.#counts.decodedValues++
    this.#seen.add(value)
    return value
  }

  #meterDisk(name: string): void {
    const disk = this.disk(name, 'log')
    const mount = disk.mount.bind(disk)
    disk.mount = () => {
      const mounted = mount()
      const [open, rename] = [mounted.open.bind(mounted), mounted.rename.bind(mounted)]
      mounted.rename = (from, to) => {
        if (to.endsWith('.state')) this.#counts.checkpoints++
        return rename(from, to)
      }
      mounted.open = async (path, bytes) => {
        const file = await open(path, bytes)
        const write: typeof file.write = (pieces, at) => {
          for (const { length } of pieces) this.#counts.bytesWritten += length
          return file.write(pieces, at)
        }
        return { ...file, write }
      }
      return mounted
    }
  }
}
