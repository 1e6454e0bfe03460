import type { HostPort, Resident } from '../base/ports.js'

interface Entry extends Resident {
  readonly keys: readonly string[]
}

/** The registers of all simulated hosts. The keys of a member contain its address, so one list serves them all. */
export class SimRegister {
  /** By process id. */
  readonly #entries = new Map<number, Entry>()

  /** @param isRunning  whether the process with that id still exists, even if it is paused */
  portFor(pid: number, isRunning: (pid: number) => boolean): HostPort {
    return {
      register: (keys, port) => void this.#entries.set(pid, { keys, port, pid }),
      residents: keys =>
        [...this.#entries.values()].filter(entry => isRunning(entry.pid) && entry.keys.some(key => keys.includes(key))),
    }
  }
}
