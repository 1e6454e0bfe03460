import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'

/** A temporary directory, and the processes that use it. */
export class Workspace {
  dir = mkdtempSync(`${tmpdir()}/tutti-bench-`)
  processes = []
  #remove = () => rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 })

  constructor() {
    process.once('exit', this.#remove)
  }

  /** Takes anything with a method `stop`, and returns it. */
  keep(child) {
    this.processes.push(child)
    return child
  }

  /** Stops the newest process first, so that no client sees its server fail. */
  async stop() {
    for (const child of this.processes.splice(0).reverse()) await child.stop()
    process.off('exit', this.#remove)
    this.#remove()
  }
}
