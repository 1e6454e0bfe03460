import { Forked } from '../../build/bench/harness/forked.js'
import { Workspace } from '../harness/workspace.mjs'

const CLIENT = new URL('./client.mjs', import.meta.url)

/** The servers and clients of one store of stores.mjs. */
export class RunningStore extends Workspace {
  clients = []

  constructor(store) {
    super()
    this.store = store
  }

  /** Returns the connected clients. */
  async start(settings) {
    const { start, library } = this.store
    const setups = await start(this.dir, this.run)
    this.clients = setups.map((options, i) =>
      this.keep(new Forked(CLIENT, { ...settings, library, options, name: `client${i}` })),
    )
    await Promise.all(this.clients.map(client => client.ask(['connect'])))
    return this.clients
  }
}
