import { execFile, execFileSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { Lan } from '../../../build/bench/harness/namespaces/lan.js'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'

const MAIN = fileURLToPath(new URL('../../../dist/src/cli/main.js', import.meta.url))
const RUNTIMES = {
  'Node.js': [process.execPath],
  'Node.js without koffi': [process.execPath, '--no-addons'],
  Bun: ['bun'],
  Deno: ['deno', 'run', '--allow-all'],
}

const versionOf = program => /[\d.]+/.exec(execFileSync(program, ['--version'], { encoding: 'utf8' }))[0]

/** Runs `tutti bench lan` on each host, and returns the figures of one member. */
async function benchLan(lan, runtime, flags) {
  const runs = lan.hosts.map((_, i) => {
    const [program, ...args] = [...lan.launcher(i), ...runtime, MAIN, 'bench', 'lan', '--json', ...flags.map(String)]
    return promisify(execFile)(program, args)
  })
  const [{ stdout }] = await Promise.all(runs)
  return JSON.parse(stdout).members[0]
}

export default {
  roundSeconds: 75,
  settings: { seconds: 3, warmUpSeconds: 4 },
  smoke: { seconds: 0.3, warmUpSeconds: 0.2 },
  columns: { rate: 'messages/s at full rate', p50Ms: 'round trip at 100 messages/s: p50, ms' },
  method: ({ seconds }) =>
    `Two members on two hosts run \`tutti bench lan\` for ${seconds} s, and both send 1,000 B messages in FIFO order.
    Hosts are network namespaces. Bun ${versionOf('bun')} and Deno ${versionOf('deno')} must be on the path.`,
  async *round({ seconds, warmUpSeconds }) {
    const lan = Lan.of(2)
    try {
      yield* await measureShuffled(Object.entries(RUNTIMES), async ([label, runtime]) => {
        const flags = ['--seconds', seconds, '--warm-up', warmUpSeconds]
        const { messagesPerSecond } = await benchLan(lan, runtime, flags)
        const { p50Ms } = await benchLan(lan, runtime, [...flags, '--rate', 100])
        return [label, { rate: messagesPerSecond, p50Ms }]
      })
    } finally {
      lan.remove()
    }
  },
}
