// A member's part of the history (see ../history.ts). Standard output is a file, so `kill -9` loses no entry.
import { createHash } from 'node:crypto'
import { writeSync } from 'node:fs'
// The installation gets this file from the simulator.
import { Recorder } from './recorder.mjs'

const TICK_MS = 100
const STALL_MS_MIN = 300
const DATA_CHARS_MAX = 60

const self = process.env.DRILL_PROCESS
const originMs = Number(process.env.DRILL_ORIGIN_MS)

/** All processes of a machine share this clock. */
export const nowMs = () => Math.round(Number(process.hrtime.bigint()) / 1e3 - originMs * 1e3) / 1e3

export function record(type, fields) {
  writeSync(1, `${JSON.stringify({ atMs: nowMs(), process: self, type, ...fields })}\n`)
}

export const note = text => record('note', { text })

/** Records the calls and events of a group. The process fails if the group ends with an error. */
export function watch(group, options) {
  const write = line => record('trace', { line: { ...line, t: nowMs(), data: shortened(line.data) } })
  new Recorder(self, write, { nowMs: 0 }, options).attach(group)
  group.on('view', ({ id, lineage, members }) => note(`view ${id} of ${lineage.slice(-6)}: ${members.map(placeOf)}`))
  // A listener for 'merged' would take the place of the warning that the checkers demand.
  for (const event of ['rejoining', 'excluded', 'blocked', 'unblocked', 'quorum', 'disk'])
    group.on(event, (...args) => note(`${event} ${args.join(' ')}`))
  group.on('error', error => note(`error ${error.code}: ${error.message}`))
  // After SIGTERM, the process has ended by then.
  group.on('left', () => setTimeout(() => process.exit(1), 1_000))
}

const placeOf = ({ name, endpoint, voter }) => `${voter ? name : `(${name})`}@${endpoint.address}:${endpoint.port}`

const shortened = data =>
  data?.length > DATA_CHARS_MAX ? `${data.slice(0, 20)} ${createHash('sha1').update(data).digest('base64')}` : data

process.on('warning', ({ code, message }) => note(`warning ${code}: ${message}`))

// Tells a busy machine from a fault of the group.
let tickMs = nowMs()
setInterval(() => {
  const lateMs = nowMs() - tickMs - TICK_MS
  if (lateMs >= STALL_MS_MIN) record('stall', { ms: Math.round(lateMs) })
  tickMs = nowMs()
}, TICK_MS).unref()

record('start')
