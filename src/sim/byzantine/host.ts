import { text } from 'node:stream/consumers'
import { digestOf } from '../../byzantine/roster.js'
import type { TuttiError } from '../../errors.js'
import { rosterOf } from '../../group/byzantine.js'
import type { Group } from '../../group/group.js'
import { openGroup } from '../../group/open-group.js'
import { checkOptions } from '../../runtime/options.js'
import type { Replica } from '../../services/replica/replica.js'
import type { Application, Process } from '../cluster/process.js'
import type { SeededRandom } from '../random.js'
import type { Simulation } from '../simulation.js'
import { Liar } from './liar.js'

const PLANTED = 'planted'
const extend = (chain: string, link: string): string => digestOf(chain + link).slice(0, 16)

/** What the hosts of one run share. */
export interface Stage {
  readonly sim: Simulation
  readonly random: SeededRandom
  readonly names: readonly string[]
  readonly checkpointBytes: number
}

/** An application with two hash chains: `state` over the messages, and a replicated state over its changes. */
export class Host implements Application {
  readonly host: string
  readonly name: string
  /** Undefined while the member is down or joining. */
  group: Group | undefined
  replica: Replica<string, string> | undefined
  liar: Liar | undefined
  chain = ''
  /** Calls that have not settled. */
  pending = 0
  readonly errors: string[] = []
  readonly #stage: Stage
  readonly #isLiar: boolean
  readonly #isTwin: boolean
  #isOpening = false
  #sends = 0

  /** @param role  a liar has a `liar`, and its snapshots are wrong. A twin runs beside another process of the member */
  constructor(stage: Stage, name: string, role: 'plain' | 'liar' | 'twin', host = name) {
    this.#stage = stage
    this.#isLiar = role === 'liar'
    this.#isTwin = role === 'twin'
    this.name = name
    this.host = host
  }

  run(process: Process): this {
    const { names, checkpointBytes } = this.#stage
    const { name } = this
    const members = Object.fromEntries(names.map(each => [each, each]))
    // An older release does not know the option, and joins anyway.
    const twin = this.#isTwin && !process.isOld ? { twin: true } : {}
    const options = {
      name,
      byzantine: { key: name, members, checkpointBytes, ...twin },
      state: {
        snapshot: () => (this.#isLiar ? PLANTED : this.chain),
        restore: async (chunks: AsyncIterable<Buffer>) => {
          this.chain = await text(chunks)
        },
      },
    }
    const joining = process.join(options, this.#isLiar ? this.#openLying : undefined)
    this.#track(joining.then(group => this.#joined(group)))
    return this
  }

  stopped(): void {
    this.group = this.replica = undefined
    this.#isOpening = false
    this.chain = ''
    this.pending = 0
  }

  send(bytes = 0): void {
    this.#track(this.group?.send(this.#payload(bytes)))
  }

  /** Changes the replicated state, which the first call opens. */
  write(bytes = 0): void {
    const change = this.#payload(bytes)
    if (this.#isOpening || this.group === undefined) return this.#track(this.replica?.send(change))
    this.#isOpening = true
    this.#track(this.#open(this.group).then(replica => replica.send(change)))
  }

  readonly #openLying: typeof openGroup = (group, options, ports) => {
    const { sim, random } = this.#stage
    this.liar = new Liar(sim, ports, rosterOf(checkOptions(group, options), ports), this.name, random.fork())
    return openGroup(group, options, { ...ports, network: this.liar })
  }

  #joined(group: Group): void {
    this.group = group
    group.on('error', ({ message }) => this.errors.push(message))
    group.on('message', message => {
      this.chain = extend(this.chain, message.text())
      this.#stage.sim.noteState(group, `index ${message.index}`, this.chain)
    })
  }

  async #open(group: Group): Promise<Replica<string, string>> {
    const replica = await group.replicate<string, string>('chain', {
      initial: () => '',
      apply: (chain, link) => (this.#isLiar ? PLANTED : extend(chain, link)),
    })
    this.replica = replica
    return replica.on('change', (_, { version }) =>
      this.#stage.sim.noteState(group, `version ${version}`, replica.state),
    )
  }

  #payload(bytes: number): string {
    return `${this.host} ${++this.#sends}`.padEnd(bytes)
  }

  #track(call: Promise<unknown> | undefined): void {
    if (call === undefined) return
    this.pending++
    call
      .catch(({ code, message }: TuttiError) => code === 'ERR_TUTTI_FATE_UNKNOWN' || this.errors.push(message))
      .then(() => this.pending--)
  }
}
