import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { JoinOptions } from 'tutti'
import { expect } from 'vitest'
import { freePort } from '../../ports.js'

interface Report {
  readonly command?: string
  readonly result?: string[]
  readonly confirmed?: string
  readonly hasLostLock?: true
}

/** Processes of scaling-server.mjs on loopback, with their logs. */
export class Deployment {
  readonly confirmed: string[] = []
  /** Names of the servers that have lost their locks while they ran. */
  readonly lostLocks: string[] = []
  readonly #running = new Map<string, ChildProcess>()
  readonly #dir = mkdtempSync(join(tmpdir(), 'tutti-scaling-'))
  readonly #port = freePort()

  async start(names: string, options: JoinOptions): Promise<void> {
    for (const name of names) {
      const all = { name, interface: '127.0.0.1', port: this.#port, log: { dir: join(this.#dir, name) }, ...options }
      const args = [`scaling-${process.pid}`, JSON.stringify(all)]
      const child = fork(new URL('scaling-server.mjs', import.meta.url), args, { execArgv: [] })
      this.#running.set(name, child)
      child.on('message', ({ confirmed, hasLostLock }: Report) => {
        if (confirmed !== undefined) this.confirmed.push(confirmed)
        if (hasLostLock) this.lostLocks.push(name)
      })
    }
    await Promise.all([...names].map(name => this.#answer(name, 'join')))
  }

  /** Makes these servers leave together. */
  async stop(names: string): Promise<void> {
    await Promise.all([...names].map(name => this.ask(name, 'leave')))
    await this.crash(names)
  }

  /** Restarts these servers one at a time. */
  async roll(names: string, options: JoinOptions): Promise<void> {
    for (const name of names) {
      await this.stop(name)
      await this.start(name, options)
    }
  }

  async crash(names: string): Promise<void> {
    await Promise.all([...names].map(name => this.#kill(name)))
  }

  /** Resolves when the running servers have confirmed so many further writes. */
  async expectWrites(count: number): Promise<void> {
    const before = this.confirmed.length
    await expect.poll(() => this.confirmed.length).toBeGreaterThan(before + count)
  }

  thaw(name: string): void {
    this.#running.get(name)!.kill('SIGCONT')
  }

  freeze(name: string): void {
    this.#running.get(name)!.kill('SIGSTOP')
  }

  async stall(name: string, ms: number): Promise<void> {
    this.freeze(name)
    await sleep(ms)
    this.thaw(name)
  }

  ask(name: string, command: 'keys' | 'members' | 'ranks' | 'lock' | 'leave'): Promise<string[] | undefined> {
    this.#running.get(name)!.send(command)
    return this.#answer(name, command)
  }

  /** These servers are the group, it confirms further writes, and the first of them has all earlier ones. */
  async expectWhole(names: string): Promise<void> {
    await expect.poll(() => this.ask(names[0], 'members')).toEqual([...names])
    const earlier = [...this.confirmed]
    await this.expectWrites(10)
    const keys = new Set(await this.ask(names[0], 'keys'))
    expect(earlier.filter(key => !keys.has(key))).toEqual([])
  }

  async remove(): Promise<void> {
    await Promise.all([...this.#running.keys()].map(name => this.#kill(name)))
    rmSync(this.#dir, { recursive: true })
  }

  #answer(name: string, command: string): Promise<string[] | undefined> {
    const child = this.#running.get(name)!
    return new Promise((resolve, reject) => {
      const ended = () => reject(new Error(`${name} has ended during ${command}`))
      const received = (report: Report) => {
        if (report.command !== command) return
        child.off('message', received).off('exit', ended)
        resolve(report.result)
      }
      child.on('message', received).on('exit', ended)
    })
  }

  async #kill(name: string): Promise<void> {
    const child = this.#running.get(name)!
    this.#running.delete(name)
    if (child.kill('SIGKILL')) await once(child, 'exit')
  }
}
