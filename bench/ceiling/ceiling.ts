import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { distFile } from '../../src/base/package-files.js'
import { freePort } from '../harness/ports.js'
import type { CeilingSample, CeilingSettings, Layout } from './settings.js'

export interface CeilingOptions {
  readonly members: number
  readonly senders: number
  readonly bytes: number
  readonly seconds: number
  readonly warmUpSeconds?: number
  readonly layout?: Layout
  readonly trains?: boolean
  readonly packetBytes?: number
  readonly trainPackets?: number
  readonly windowBytes?: number
  readonly ackBytes?: number
  readonly receiveBufferBytes?: number
  readonly interface?: string
  readonly address?: string
  readonly port?: number
}

/** Throughput at one receiver, from all senders together. */
export interface CeilingResult {
  readonly messagesPerSecond: number
  readonly megabytesPerSecond: number
  /** CPU time of all processes divided by the deliveries of all members. */
  readonly cpuMicrosPerMessage: number
  /** If not 0, the windows exceeded the receive buffers, and the figures are invalid. */
  readonly packetsLost: number
  readonly stalls: number
  readonly bufferDrops: number
  readonly path: 'trains' | 'datagrams'
}

/**
 * The fastest settings that were found: full trains; windows that together leave some room in the receive buffer; four
 * acknowledgements for each window. `straddling` is 1.4 times as fast as `padded` for messages just over half a packet;
 * for all others `padded` is 1 to 1.3 times as fast.
 */
export const CEILING_DEFAULTS = {
  layout: 'padded',
  trains: true,
  packetBytes: 1400,
  trainPackets: 45,
  windowBytes: 2 << 20,
  ackBytes: 512 << 10,
  receiveBufferBytes: 8 << 20,
  interface: '127.0.0.1',
  address: '239.77.1.1',
} as const

/** Measures the throughput of bare UDP between processes, as an upper bound for any protocol on top of it. */
export async function runCeiling(options: CeilingOptions): Promise<CeilingResult> {
  const { seconds, warmUpSeconds = 1, ...rest } = options
  const settings: CeilingSettings = { ...CEILING_DEFAULTS, port: freePort(), ...rest }
  const members = Array.from({ length: settings.members }, (_, rank) => start(settings, rank))
  try {
    await Promise.all(members.map(next))
    for (const member of members) member.send('send')
    await sleep(warmUpSeconds * 1000)
    const before = await Promise.all(members.map(sample))
    await sleep(seconds * 1000)
    const after = await Promise.all(members.map(sample))
    return summarize(settings, before, after)
  } finally {
    await Promise.all(members.map(stop))
  }
}

function summarize(settings: CeilingSettings, before: CeilingSample[], after: CeilingSample[]): CeilingResult {
  // Rates are those of the members that only receive, or of all members if all of them send.
  const receivers = [...after.keys()].filter(rank => settings.senders === settings.members || rank >= settings.senders)
  const rate = (counter: (sample: CeilingSample) => number) =>
    receivers.reduce(
      (sum, i) => sum + ((counter(after[i]) - counter(before[i])) * 1000) / (after[i].atMs - before[i].atMs),
      0,
    ) / receivers.length
  const total = (counter: (sample: CeilingSample) => number) =>
    after.reduce((sum, each, i) => sum + counter(each) - counter(before[i]), 0)
  return {
    messagesPerSecond: rate(each => each.messages),
    megabytesPerSecond: rate(each => each.bytes) / 1e6,
    cpuMicrosPerMessage: total(each => each.cpuMicros) / total(each => each.messages),
    packetsLost: after.reduce((sum, each) => sum + each.packetsLost, 0),
    stalls: after.reduce((sum, each) => sum + each.stalls, 0),
    bufferDrops: after.reduce((sum, each) => sum + each.bufferDrops, 0),
    path: after[0].path,
  }
}

function start(settings: CeilingSettings, rank: number): ChildProcess {
  return fork(distFile('bench/ceiling/member.js'), [JSON.stringify({ settings, rank })], { execArgv: [] })
}

async function next(member: ChildProcess): Promise<unknown> {
  const ended = new AbortController()
  try {
    return await Promise.race([
      once(member, 'message', { signal: ended.signal }).then(([message]) => message),
      once(member, 'exit', { signal: ended.signal }).then(([code]) => {
        throw new Error(`a process of the ceiling ended with exit code ${code}; its output is above`)
      }),
    ])
  } finally {
    ended.abort()
  }
}

function sample(member: ChildProcess): Promise<CeilingSample> {
  const answer = next(member) as Promise<CeilingSample>
  member.send('sample')
  return answer
}

async function stop(member: ChildProcess): Promise<void> {
  if (member.exitCode !== null) return
  const ended = once(member, 'exit')
  member.kill()
  await ended
}
