import type { HostEntry, HostPort, Resident } from '../base/ports.js'
import type { Endpoint } from '../base/types.js'

/** The port as release 0.11 knows it. */
interface FormerHostPort {
  register(keys: readonly string[], endpoint: Endpoint): void
  residents(keys: readonly string[]): { readonly endpoint: Endpoint; readonly pid: number }[]
}

/** A member of release 0.11 has only former keys. */
type Entry = Pick<HostEntry, 'endpoint' | 'formerKeys'> & Partial<Pick<HostEntry, 'keys'>> & { readonly pid: number }

/** The registers of all simulated hosts. */
export class SimRegister {
  /** By process id. */
  readonly #entries = new Map<number, Entry>()

  /**
   * @param isNeighbour  whether the process with that id exists on the same host, even if it is paused
   * @param isPaused  whether that process is paused
   */
  portFor(
    pid: number,
    isNeighbour: (pid: number) => boolean,
    isPaused: (pid: number) => boolean,
  ): HostPort & FormerHostPort {
    const neighbours = (): Entry[] => [...this.#entries.values()].filter(entry => isNeighbour(entry.pid))
    const hasFormerKey = ({ formerKeys }: Entry, keys: readonly string[]): boolean =>
      formerKeys.some(key => keys.includes(key))
    const isSought = (entry: Entry, { sought, formerKeys }: HostEntry): boolean =>
      entry.keys?.some(({ key }) => sought.some(each => each.key === key)) ?? hasFormerKey(entry, formerKeys)
    const residentOf = ({ pid, endpoint, keys }: Entry): Resident => ({
      endpoint: keys !== undefined && isPaused(pid) ? undefined : endpoint,
      description: `the process ${pid} (UDP port ${endpoint.port})`,
    })
    return {
      enter: entry => void this.#entries.set(pid, { ...entry, pid }),
      search: (own, onFound) =>
        onFound(
          neighbours()
            .filter(entry => entry.pid !== pid && isSought(entry, own))
            .map(residentOf),
        ),
      leave: () => void this.#entries.delete(pid),
      register: (formerKeys, endpoint) => void this.#entries.set(pid, { formerKeys, endpoint, pid }),
      residents: keys => neighbours().filter(entry => hasFormerKey(entry, keys)),
    }
  }
}
