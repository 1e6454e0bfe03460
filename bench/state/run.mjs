// Measures a third member that joins a large map while the two others write to it:
// npm run build && node bench/state/run.mjs [--entries 100000,1000000] [--rounds 3]
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { median } from '../../dist/bench/harness/figures.js'
import { Forked } from '../../dist/bench/harness/forked.js'

const text = value => ({ type: 'string', default: value })
const { values } = parseArgs({ options: { entries: text('100000,1000000'), rounds: text('3') } })
const SIZES = values.entries.split(',').map(Number)
const ROUNDS = Number(values.rounds)
if (![...SIZES, ROUNDS].every(count => Number.isInteger(count) && count > 0))
  throw new Error('--entries and --rounds take positive integers')

const all = (members, ...command) => Promise.all(members.map(member => member.ask(command)))
const rounded = number => Number(number.toPrecision(3))

for (const entries of SIZES) {
  const rounds = []
  while (rounds.length < ROUNDS) rounds.push(await measure(entries))
  console.log(`${entries.toLocaleString('en')} entries: median (range)`)
  for (const key of Object.keys(rounds[0])) {
    const figures = rounds.map(round => rounded(round[key]))
    console.log(`  ${key}: ${rounded(median(figures))} (${Math.min(...figures)} to ${Math.max(...figures)})`)
  }
}

async function measure(entries) {
  const port = randomInt(20_000, 32_000)
  const members = ['a', 'b', 'c'].map(name => new Forked('./member.mjs', { name, port, interface: '127.0.0.1' }))
  const holders = members.slice(0, 2)
  try {
    for (const holder of holders) await holder.ask(['open'])
    await holders[0].ask(['fill', entries])
    await all(members, 'watch')
    await all(holders, 'write', entries)
    const beginMs = performance.now()
    await members[2].ask(['open'])
    const seconds = (performance.now() - beginMs) / 1_000
    const [a, b, joiner] = await all(members, 'sample')
    await all(holders, 'stop')
    const digests = await all(members, 'digest')
    if (digests.some(digest => digest !== digests[0] || !digest.startsWith(`${entries} `)))
      throw new Error(`the copies differ or are incomplete: ${digests.join(', ')}`)
    // Either holder may be the provider, so the worse figure counts.
    const growth = ({ peakBytes, beforeBytes }) => 100 * (peakBytes / beforeBytes - 1)
    return {
      'join and open, s': seconds,
      exclusions: a.exclusions + b.exclusions + joiner.exclusions,
      'writes/s meanwhile': (a.writes + b.writes) / seconds,
      'longest stall of a holder, ms': Math.max(a.stallMs, b.stallMs),
      'longest stall of the joiner, ms': joiner.stallMs,
      "provider's memory before, MB": Math.max(a.beforeBytes, b.beforeBytes) / 1e6,
      "provider's memory growth, %": Math.max(growth(a), growth(b)),
    }
  } finally {
    await Promise.all(members.map(member => member.stop()))
  }
}
