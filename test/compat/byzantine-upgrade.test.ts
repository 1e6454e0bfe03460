// @module-tag slow

import { readFileSync } from 'node:fs'
import * as current from 'tutti'
import { expect, onTestFinished, test } from 'vitest'
import { readPublicKeys, writeKeyPairs } from '../../src/cli/key-files.js'
import { guardedLogger } from '../warnings/warnings.js'
import { loopback, temporaryDirectory, until } from './loopback.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE } from './release.js'

const NAMES = ['a', 'b', 'c', 'd']
const WRITES_PER_STAGE = 10
/** Makes checkpoints and snapshots frequent. */
const PADDING = 'x'.repeat(2_000)

const LEDGER = {
  initial: (): string[] => [],
  apply(ids: string[], { id }: { id: string }) {
    ids.push(id)
  },
}

/** Four members with logs on disk, each of which writes without a pause. */
class Banks {
  readonly confirmed: string[] = []
  readonly errors: unknown[] = []
  readonly running = new Map<string, { group: current.Group; ids(): readonly string[]; endWrites(): Promise<void> }>()
  readonly #dir = temporaryDirectory()
  readonly #port = loopback().port
  #lastId = 0

  constructor() {
    writeKeyPairs(`${this.#dir}/keys`, NAMES)
    onTestFinished(async () => void (await Promise.all(NAMES.map(name => this.stop(name)))))
  }

  logOf(name: string): string {
    return `${this.#dir}/${name}`
  }

  async start(name: string, { join }: typeof current): Promise<void> {
    const keys = `${this.#dir}/keys`
    const group = await join('ledger', {
      interface: '127.0.0.1',
      port: this.#port,
      name,
      byzantine: {
        key: readFileSync(`${keys}/${name}.key`),
        members: readPublicKeys('', keys),
        checkpointBytes: 65_536,
      },
      receive: false,
      log: { dir: this.logOf(name) },
      logger: guardedLogger(),
    })
    const ledger = await group.on('error', error => this.errors.push(error)).replicate('ledger', LEDGER)
    let isWriting = true
    const write = async () => {
      while (isWriting) {
        const change = { id: `${name}${++this.#lastId}`, padding: PADDING }
        await ledger.send(change)
        this.confirmed.push(change.id)
      }
    }
    const writing = write().catch(error => void this.errors.push(error))
    const endWrites = () => {
      isWriting = false
      return writing
    }
    this.running.set(name, { group, ids: () => ledger.state, endWrites })
  }

  async stop(name: string): Promise<void> {
    const bank = this.running.get(name)
    this.running.delete(name)
    await bank?.endWrites()
    await bank?.group.leave()
  }

  /** Waits until each running member has got further writes confirmed. */
  async work(): Promise<void> {
    const from = this.confirmed.length
    const countOf = (name: string) => this.confirmed.slice(from).filter(id => id.startsWith(name)).length
    await until(
      () => this.errors.length > 0 || [...this.running.keys()].every(name => countOf(name) >= WRITES_PER_STAGE),
    )
    expect(this.errors).toEqual([])
  }
}

test.runIf(hasRelease(PREVIOUS_RELEASE))(
  'a busy Byzantine group with logs is upgraded from the previous release and goes back, and loses no write',
  { timeout: 180_000 },
  async () => {
    const previous = await importRelease<typeof current>('tutti', PREVIOUS_RELEASE)
    const banks = new Banks()
    await Promise.all(NAMES.map(name => banks.start(name, previous)))
    await banks.work()
    for (const release of [current, previous]) {
      for (const name of NAMES) {
        await banks.stop(name)
        await banks.work()
        await banks.start(name, release)
        await banks.work()
      }
    }
    const all = [...banks.running.values()]
    await Promise.all(all.map(bank => bank.endWrites()))
    await until(() => all.every(bank => bank.ids().length >= banks.confirmed.length))
    expect(all[0].ids().toSorted()).toEqual(banks.confirmed.toSorted())
    for (const bank of all) expect(bank.ids()).toEqual(all[0].ids())
    expect(banks.errors).toEqual([])
  },
)
