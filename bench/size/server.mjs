// A server process of the section `size`. It answers each command with the command's result.
import { readFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { liveMemory, meterMemory, meterTurns } from './meters.mjs'

const BATCH = 2_000
const DAY_BYTES = 20_000

const { group: groupName, name, port, dir, kind, size } = JSON.parse(process.argv[2])
const writes = new Set()
let group
let state
let stopMeter
let exclusions = 0
let writeMs = 0

const bookingOf = number => ({ number, guest: `guest-${number}`, seats: 2 })
const times = (length, call) => Promise.all(Array.from({ length }, (_, i) => call(i)))

/** Each kind opens a state. `put` writes `count` objects, and resolves once this server has applied them. */
const KINDS = {
  async map() {
    const map = await ReplicatedMap.open(group, 'bookings')
    return { put: (first, count) => times(count, i => map.set(`b${first + i}`, bookingOf(first + i))) }
  },
  async machine() {
    const replica = await group.replicate('bookings', {
      initial: () => new Map(),
      apply(bookings, [first, count]) {
        for (let number = first; number < first + count; number++) bookings.set(number, bookingOf(number))
      },
    })
    return { put: (first, count) => replica.send([first, count]) }
  },
  async days() {
    return { days: await times(size, day => ReplicatedMap.open(group, `day ${day}`)), ...(await KINDS.map()) }
  },
}

function write(number) {
  const beginMs = performance.now()
  const written = state.put(number, 1).then(
    () => end(),
    // The exclusion is a figure of its own.
    error => (error.code === 'ERR_TUTTI_EXCLUDED' ? end() : Promise.reject(error)),
  )
  const end = () => {
    writeMs = Math.max(writeMs, performance.now() - beginMs)
    writes.delete(written)
  }
  writes.add(written)
}

const commands = {
  async open() {
    // The options of examples/production, on loopback.
    group = await join(groupName, {
      name,
      servers: 3,
      peers: '127.0.0.1',
      interface: '127.0.0.1',
      port,
      secret: readFileSync(`${dir}/secret`),
      log: { dir: `${dir}/${name}` },
      confirm: 'majority',
      failureTimeoutMs: 3_000,
      leaveOn: ['SIGINT', 'SIGTERM'],
      waiting: () => {},
    })
    group.on('rejoining', () => exclusions++)
    state = await KINDS[kind]()
    await state.put(0, 1)
  },
  async fill() {
    for (let first = 0; first < size; first += BATCH) await state.put(first, Math.min(BATCH, size - first))
    for (const map of state.days ?? []) await map.set('report', 'x'.repeat(DAY_BYTES))
  },
  /** Overwrites objects all over the state, without waiting for earlier writes. */
  keepWriting(perSecond) {
    const beginMs = performance.now()
    let count = 0
    setInterval(() => {
      while (count < ((performance.now() - beginMs) * perSecond) / 1_000) write((7_919 * count++) % size)
    }, 1_000 / perSecond)
  },
  async awaitMembers(count) {
    while (group.view.members.length !== count) await delay(5)
    await state.put(0, 1)
  },
  /** The process stops itself, so that the meter starts with its first instruction after the stall. */
  async stall(gapMs) {
    const { incarnation } = group.self
    process.kill(process.pid, 'SIGSTOP')
    commands.begin(gapMs)
    while (group.self.incarnation === incarnation) await delay(1)
    await state.put(0, 1)
    exclusions--
  },
  closeDays() {
    for (const map of state.days.splice(0)) map.close()
  },
  checkpoint: () => group.checkpoint(),
  leave: () => group.leave(),
  liveMemory,
  /** Meters the memory if `gapMs` is given, and otherwise the turns. */
  begin(gapMs) {
    exclusions = writeMs = 0
    stopMeter = gapMs ? meterMemory(gapMs) : meterTurns()
  },
  async end() {
    await Promise.all(writes)
    return { ...(await stopMeter()), exclusions, writeMs }
  },
}

process.on('message', async ([command, argument]) => process.send((await commands[command](argument)) ?? {}))
process.on('disconnect', () => process.exit())
