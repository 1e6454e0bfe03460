import { spawn } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { whyNoShapedLinks } from '../../build/bench/harness/namespaces/availability.js'
import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { forget, removeAtEnd } from '../../build/bench/harness/namespaces/teardown.js'
import { measureShuffled } from '../../build/bench/harness/shuffled.js'
import { aptLine, has } from '../peers/packages.mjs'
import { PROGRAMS } from './programs.mjs'

export const SETTINGS = { megabytes: 200, receivers: 5, mbit: 100, queueKiB: 128 }

/** The files are in memory, because the hosts would otherwise share one disk. */
const SCRATCH = '/dev/shm'
/** Lets the traffic of the receivers' start die down. */
const SETTLE_MS = 500
const POLL_MS = 10
const TICKS_PER_SECOND = 100
/** A sender that has transmitted this many bytes has begun to send the file. */
const BEGUN_BYTES = 20_000
const START_MS_MAX = 30_000
/** A transfer that takes this many times as long as the link needs has failed. */
const PATIENCE = 6

/** Yields the name and the figures of each program. They are null if it fails. */
export async function* measure(names, settings) {
  const obstacle = whyNoShapedLinks()
  if (obstacle !== undefined) throw new Error(obstacle)
  const missing = names.filter(name => PROGRAMS[name].needs && !has(PROGRAMS[name].needs))
  if (missing.length > 0) throw new Error(`packages are missing: ${aptLine(missing)}`)
  const root = mkdtempSync(join(SCRATCH, 'tutti-files-'))
  const scratch = { remove: () => rmSync(root, { recursive: true, force: true, maxRetries: 5 }) }
  removeAtEnd(scratch)
  try {
    const file = join(root, 'image.iso')
    const content = randomBytes(1e6 * settings.megabytes)
    writeFileSync(file, content)
    yield* await measureShuffled(names, async name => {
      const figures = await transfer(PROGRAMS[name], { ...settings, root, file, content }).catch(error => {
        console.error(`${name}: ${error.message}`)
        return { seconds: null, linkPercent: null, receiverCpuSeconds: null, senderMB: null, receiverMB: null }
      })
      return [name, figures]
    })
  } finally {
    forget(scratch)
    scratch.remove()
  }
}

async function transfer(program, { receivers: count, mbit, queueKiB, lossPercent, root, file, content }) {
  const lan = Lan.of(1 + count)
  const dirs = lan.hosts.slice(1).map(({ name }) => join(root, name))
  const linkMs = (8 * content.length) / (1_000 * mbit)
  try {
    for (const host of lan.hosts) lan.shape(host, { bitsPerSecond: 1e6 * mbit, queueBytes: 1_024 * queueKiB })
    for (const dir of dirs) mkdirSync(dir)
    const addresses = dirs.map((_, i) => lan.address(1 + i))
    const receivers = dirs.map(
      (dir, i) => new Watched([...lan.launcher(1 + i), ...program.receiver({ dir, file, address: addresses[i] })]),
    )
    await until(() => receivers.every(({ output }) => program.ready.test(output)), START_MS_MAX, receivers)
    await sleep(SETTLE_MS)

    const cpuSeconds = () => receivers.reduce((sum, each) => sum + each.sample().cpuSeconds, 0) / count
    const idleCpuSeconds = cpuSeconds()
    const startMs = performance.now()
    const sender = new Watched([
      ...lan.launcher(0),
      ...program.sender({ file, address: lan.address(0), addresses, mbit }),
    ])
    const all = [sender, ...receivers]
    await until(() => sender.endMs !== undefined || sender.transmittedBytes > BEGUN_BYTES, START_MS_MAX, all)
    const begunMs = performance.now()
    // The handshakes are spared: uftp and udpcast lose a receiver that misses the confirmation of its request.
    lan.lose({ share: lossPercent / 100 })
    await until(() => sender.endMs !== undefined, START_MS_MAX + PATIENCE * linkMs, all, 20 * POLL_MS)

    const copies = dirs.map(dir => join(dir, basename(file)))
    if (!copies.every(copy => existsSync(copy) && readFileSync(copy).equals(content)))
      throw new Error(`a receiver lacks the file\n${outputOf(all)}`)
    return {
      seconds: (sender.endMs - startMs) / 1_000,
      linkPercent: (100 * linkMs) / (sender.endMs - begunMs),
      receiverCpuSeconds: cpuSeconds() - idleCpuSeconds,
      senderMB: sender.peakMB,
      receiverMB: Math.max(...receivers.map(({ peakMB }) => peakMB)),
    }
  } finally {
    lan.remove()
    for (const dir of dirs) rmSync(dir, { recursive: true, force: true })
  }
}

/** Waits for the condition, and samples the processes meanwhile. */
async function until(condition, msMax, processes, pollMs = POLL_MS) {
  for (const endMs = performance.now() + msMax; !condition(); await sleep(pollMs)) {
    for (const each of processes) each.sample()
    if (performance.now() > endMs) throw new Error(`it has taken too long\n${outputOf(processes)}`)
  }
}

const outputOf = processes => processes.map(({ output }) => output.slice(-600)).join('\n---\n')

/** A process in a network namespace. It ends when the namespace is removed. */
class Watched {
  output = ''
  /** The most resident memory that it has had. */
  peakMB = 0
  cpuSeconds = 0
  endMs
  #pid

  constructor([program, ...args]) {
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] })
    this.#pid = child.pid
    for (const stream of [child.stdout, child.stderr])
      stream.on('data', text => {
        this.output = (this.output + text).slice(-10_000)
      })
    once(child, 'exit').then(() => {
      this.endMs = performance.now()
    })
  }

  /**
   * The bytes that its host has transmitted. Until the launcher has entered the namespace, the process would see the
   * interfaces of this machine.
   */
  get transmittedBytes() {
    if (this.#proc('cmdline').startsWith('ip\0')) return 0
    const counters = /eth0:(.*)/.exec(this.#proc('net/dev'))?.[1].trim().split(/\s+/)
    return Number(counters?.[8] ?? 0)
  }

  sample() {
    const kiB = Number(/VmHWM:\s+(\d+)/.exec(this.#proc('status'))?.[1] ?? 0)
    this.peakMB = Math.max(this.peakMB, (1_024 * kiB) / 1e6)
    const [user = 0, system = 0] = this.#proc('stat').split(' ').slice(13).map(Number)
    this.cpuSeconds = Math.max(this.cpuSeconds, (user + system) / TICKS_PER_SECOND)
    return this
  }

  /** Reads one of its files in /proc. Returns an empty string if the process has ended. */
  #proc(file) {
    try {
      return this.endMs === undefined ? readFileSync(`/proc/${this.#pid}/${file}`, 'utf8') : ''
    } catch (error) {
      if (['ENOENT', 'ESRCH', 'EINVAL'].includes(error.code)) return ''
      throw error
    }
  }
}
