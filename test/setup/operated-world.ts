import type { JoinOptions } from 'tutti'
import type { SimulationOptions } from 'tutti/sim'
import type { Ports } from '../../src/base/ports.js'
import { Operator } from '../../src/cli/operator/operator.js'
import { Observer } from '../../src/group/observer.js'
import { checkOptions } from '../../src/runtime/options.js'
import { type Application, LoggedWorld } from './logged-world.js'

export const NO_LOG: JoinOptions = { log: undefined }

/** A simulated network with an operator's host. */
export class OperatedWorld extends LoggedWorld {
  /** Each sends a packet again that the operator has sent to one member. */
  readonly repetitions: (() => void)[] = []

  constructor(options: SimulationOptions = {}) {
    super({ packetBytes: 1_400, ...options })
  }

  override spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    return super.spawn(name, { packetBytes: undefined, ...options })
  }

  async operator(options: JoinOptions = {}): Promise<Operator> {
    const { keyring } = checkOptions('orders', options)
    const ports = await new Promise<Ports>(resolve =>
      this.launch('operator', 'orders', { name: 'operator' }, (_group, _options, ports) => {
        resolve(ports as Ports)
        return new Promise(() => {})
      }),
    )
    const unicast = ports.network.unicast.bind(ports.network)
    ports.network.unicast = (to, bytes, offset, length) => {
      const copy = bytes.slice(offset, offset + length)
      this.repetitions.push(() => unicast(to, copy, 0, length))
      unicast(to, bytes, offset, length)
    }
    const timer = { now: () => this.nowMs, sleep: (ms: number) => this.sleep(ms) }
    return new Operator(new Observer('orders', ports, keyring) as never, timer)
  }

  /** Starts members in this order of seniority. Resolves when all of them vote. */
  async startAll(names: string, options: JoinOptions = {}): Promise<Application[]> {
    const members: Application[] = []
    for (const name of names) members.push(await this.spawn(name, options))
    await this.run(500)
    return members
  }
}
