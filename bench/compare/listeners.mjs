import { randomBytes, randomInt } from 'node:crypto'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { Forked } from '../../build/bench/harness/forked.js'

const MEMBER = new URL('./listener-member.mjs', import.meta.url)
const HOST = '127.0.0.1'
/** A member whose process waits for the CPU must not be excluded. */
const FAILURE_TIMEOUT_MS = 30_000
const WARM_UP_TURNS = 12

const sumOf = (items, key) => items.reduce((sum, item) => sum + item[key], 0)

/** The member processes of one build, which all read their messages in the same way. */
class Members {
  #processes
  /** Messages that the members have sent together. */
  #sent = 0
  #dir = mkdtempSync(`${tmpdir()}/compare-`)

  /** @param isProduction  use the options of examples/production/server.mjs, in place of plain FIFO order */
  constructor(build, { reader, members, isProduction }) {
    const network = { port: randomInt(20_000, 32_000), interface: HOST }
    const options = { build, reader, ...network, expect: members, failureTimeoutMs: FAILURE_TIMEOUT_MS }
    const production = { servers: members, peers: HOST, secret: randomBytes(32).toString('hex'), confirm: 'majority' }
    this.#processes = Array.from({ length: members }, (_, i) => {
      const log = { dir: `${this.#dir}/${i}`, checkpointBytes: Number.MAX_SAFE_INTEGER }
      return new Forked(MEMBER, {
        ...options,
        name: `member-${i}`,
        ...(isProduction ? { ...production, log } : { order: 'fifo' }),
      })
    })
  }

  open() {
    return this.#all('open')
  }

  /** All members send for that time. The turn ends when each of them has delivered every message. */
  async turn(bytes, seconds) {
    const before = await this.#all('settle', this.#sent)
    const beginMs = performance.now()
    const messages = sumOf(await this.#all('send', { bytes, seconds }), 'sent')
    this.#sent += messages
    const after = await this.#all('settle', this.#sent)
    return { messages, ms: performance.now() - beginMs, cpuUs: sumOf(after, 'cpuUs') - sumOf(before, 'cpuUs') }
  }

  async stop() {
    await Promise.all(this.#processes.map(each => each.stop()))
    rmSync(this.#dir, { recursive: true })
  }

  #all(...command) {
    return Promise.all(this.#processes.map(each => each.ask(command)))
  }
}

/**
 * Starts a group for each build, and lets the groups take short turns, so that a drift in the machine's speed affects
 * them alike. Returns the figures of each build.
 */
export async function compare(builds, { bytes, warmUpSeconds, turns, turnSeconds, ...shape }) {
  const groups = builds.map(build => new Members(build, shape))
  try {
    await Promise.all(groups.map(group => group.open()))
    // The warm-up has turns too: V8 tidies the heap of a process that rests, which would favour the first group.
    for (let turn = 0; turn < WARM_UP_TURNS; turn++) {
      for (const group of groups) await group.turn(bytes, warmUpSeconds / WARM_UP_TURNS)
    }
    const taken = new Map(groups.map(group => [group, []]))
    for (let turn = 0; turn < turns; turn++) {
      for (const group of turn % 2 === 0 ? groups : groups.toReversed()) {
        taken.get(group).push(await group.turn(bytes, turnSeconds))
      }
    }
    return [...taken.values()].map(each => figuresOf(each, shape.members))
  } finally {
    await Promise.all(groups.map(group => group.stop()))
  }
}

function figuresOf(turns, members) {
  const messages = sumOf(turns, 'messages')
  return {
    messagesPerSecond: (1_000 * messages) / sumOf(turns, 'ms'),
    cpuUsPerDelivery: sumOf(turns, 'cpuUs') / (members * messages),
  }
}
