import type { ReplicatedMap } from '../../../src/recipes/map.js'
import type { JoinOptions } from '../../../src/runtime/join-options.js'
import type { Application, HostProcess } from '../../cluster/process.js'
import type { Timeline } from '../../cluster/timeline.js'
import type { SteadyCall } from './history.js'

/** Makes the calls that it is given, reads every message at once, and answers every request. */
export class SteadyApplication implements Application {
  readonly #process: HostProcess
  #map: ReplicatedMap<string> | undefined
  #messages = 0
  #calls = 0

  constructor(process: HostProcess, timeline: Timeline, options: JoinOptions) {
    this.#process = process
    const fail = (error: unknown): void => timeline.onFailed(process.host, error)
    this.#join(options, fail).catch(fail)
  }

  get unfinished(): string | undefined {
    return this.#map === undefined ? 'has not opened its map' : undefined
  }

  /** How many messages and writes have taken effect here. Each write has a key of its own. */
  get effects(): number {
    return this.#messages + this.#map!.size
  }

  make(call: SteadyCall): Promise<unknown> {
    const group = this.#process.group!
    const id = `${call.host} ${++this.#calls}`
    const data = id.padEnd(call.bytes, '.')
    switch (call.kind) {
      case 'send':
        return group.send(data, { order: call.order, safe: call.safe, durable: false })
      case 'write':
        return this.#map!.set(id, data)
      case 'request':
        return group.ask(call.to, data)
    }
  }

  async #join(options: JoinOptions, fail: (error: unknown) => void): Promise<void> {
    const group = await this.#process.join(options)
    group.on('message', () => this.#messages++)
    group.on('request', request => request.reply('done'))
    group.on('reset', () => {})
    group.on('error', fail)
    this.#map = await this.#process.release.ReplicatedMap.open<string>(group, 'steady')
  }
}
