import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { forget, removeAtEnd } from '../../build/bench/harness/namespaces/teardown.js'
import { LineProcess } from '../peers/line-process.mjs'

/** A temporary directory, and the processes that use it. */
export class Workspace {
  dir = mkdtempSync(`${tmpdir()}/tutti-bench-`)
  processes = []
  #files = { remove: () => rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 }) }

  constructor() {
    removeAtEnd(this.#files)
  }

  /** Takes anything with a method `stop`, and returns it. */
  keep = child => {
    this.processes.push(child)
    return child
  }

  run = (command, env) => this.keep(new LineProcess(command.map(String), env))

  /** Stops the newest process first, so that no client sees its server fail. */
  async stop() {
    for (const child of this.processes.splice(0).reverse()) await child.stop()
    forget(this.#files)
    this.#files.remove()
  }
}
