import type { HostPort, Resident } from '../base/ports.js'

interface Entry extends Resident {
  readonly keys: readonly string[]
}

/** The registers of all simulated hosts. */
export class SimRegister {
  /** By process id. */
  readonly #entries = new Map<number, Entry>()

  /** @param isNeighbour  whether the process with that id exists on the same host, even if it is paused */
  portFor(pid: number, isNeighbour: (pid: number) => boolean): HostPort {
    return {
      register: (keys, endpoint) => void this.#entries.set(pid, { keys, endpoint, pid }),
      residents: keys =>
        [...this.#entries.values()].filter(
          entry => isNeighbour(entry.pid) && entry.keys.some(key => keys.includes(key)),
        ),
    }
  }
}
