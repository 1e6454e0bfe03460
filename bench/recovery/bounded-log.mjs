// Writes to 100 keys of a logged map without a call of `checkpoint`, and restarts the member after each round. Shows that
// the size of the log and the time to open it do not grow with the history:
// npm run build && node bench/recovery/bounded-log.mjs [--writes 3000000] [--rounds 20] [--checkpoint-bytes N]
import { strictEqual } from 'node:assert'
import { randomInt } from 'node:crypto'
import { mkdtempSync, readdirSync, rmSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { parseArgs } from 'node:util'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const KEYS = 100
const TARGET_BYTES = 150e6

const text = { type: 'string' }
const { values } = parseArgs({ options: { writes: text, rounds: text, 'checkpoint-bytes': text } })
const rounds = Number(values.rounds ?? 20)
const passesPerRound = Math.ceil(Number(values.writes ?? 3e6) / rounds / KEYS)
const dir = mkdtempSync(`${tmpdir()}/tutti-bench-`)
const log = { dir, checkpointBytes: values['checkpoint-bytes'] && Number(values['checkpoint-bytes']) }
const options = { name: 'a', interface: '127.0.0.1', port: randomInt(20_000, 32_000), log }
const keys = Array.from({ length: KEYS }, (_, i) => `sensor-${i}`)

const sizeOf = name => statSync(`${dir}/${name}`, { throwIfNoEntry: false })?.size ?? 0
const directoryBytes = () => readdirSync(dir).reduce((sum, name) => sum + sizeOf(name), 0)
const megabytes = bytes => `${(bytes / 1e6).toFixed(1)} MB`

async function open() {
  const beginMs = performance.now()
  const group = await join('bounded-log', options)
  const map = await ReplicatedMap.open(group, 'readings')
  return { group, map, openMs: Math.round(performance.now() - beginMs) }
}

try {
  const openTimesMs = []
  let peakBytes = 0
  let pass = 0
  let member = await open()
  for (let round = 1; round <= rounds; round++) {
    const stalls = monitorEventLoopDelay()
    stalls.enable()
    while (pass < round * passesPerRound) {
      pass++
      await Promise.all(keys.map(key => member.map.set(key, { pass, note: 'x'.repeat(40) })))
      peakBytes = Math.max(peakBytes, directoryBytes())
    }
    stalls.disable()
    await member.group.leave()
    member = await open()
    for (const key of keys) strictEqual(member.map.get(key).pass, pass)
    openTimesMs.push(member.openMs)
    const stall = `longest stall ${Math.round(stalls.max / 1e6)} ms`
    console.log(`${pass * KEYS} writes: ${megabytes(directoryBytes())}, opens in ${member.openMs} ms, ${stall}`)
  }
  await member.group.leave()
  const early = Math.max(...openTimesMs.slice(0, Math.ceil(rounds / 2)))
  const late = Math.max(...openTimesMs.slice(Math.floor(rounds / 2)))
  console.log(`largest size: ${megabytes(peakBytes)} (target: under ${megabytes(TARGET_BYTES)})`)
  console.log(`worst time to open: ${early} ms in the first half, ${late} ms in the second`)
  if (peakBytes >= TARGET_BYTES) process.exitCode = 1
} finally {
  rmSync(dir, { recursive: true })
}
