import { median } from '../../../build/bench/harness/figures.js'
import { costOf, range, times } from '../cost.mjs'
import { orderOf } from '../data.mjs'

const LINES = { of: 'bytes', sizes: [150, 12_000], peer: 'JSON echo', needsWarmUp: false }
const BURST_BYTES = 500_000
const WARM_UP_BURSTS = 12
const STARTS = 5
/** The least that a program with JSON lines does: it parses each line, and prints it again. */
const ECHO = `let rest = ''
process.stdin.setEncoding('utf8').on('data', text => {
  const lines = (rest + text).split('\\n')
  rest = lines.pop()
  process.stdout.write(lines.map(line => JSON.stringify(JSON.parse(line)) + '\\n').join(''))
})`

/**
 * The program's CPU time for one command or message of a burst.
 * @param feed  gets the number of commands or messages
 * @param linesEach  how many lines the program prints for each of them
 */
async function costOfLine(program, bytes, feed, linesEach = 1) {
  const count = Math.ceil(BURST_BYTES / bytes)
  const burst = () => program.whileRunning(program.lines.after(count * linesEach, () => feed(count)))
  await times(WARM_UP_BURSTS, burst, 1)
  return (await costOf(burst, { clock: program.micros })) / count
}

const linesOf = (count, commandOf) =>
  range(count)
    .map(i => `${JSON.stringify(commandOf(i))}\n`)
    .join('')

function costOfEcho(bed, bytes) {
  const echo = bed.node('-e', ECHO)
  const order = orderOf(bytes)
  return costOfLine(echo, bytes, count => echo.write(linesOf(count, () => order)))
}

/**
 * @param commandOf  gets an order and a number
 * @param first  makes a command that prepares the others, and has one event
 */
const piping = (name, commandOf, { first = () => ({ op: 'stats' }), linesEach } = {}) => ({
  name: `pipe: ${name}`,
  ...LINES,
  async measure(bed, bytes) {
    const order = orderOf(bytes)
    const pipe = bed.joining('pipe', '--servers', '1', '--map', 'main')
    // The pipe begins with `ready`, `view`, `leader` and `map`.
    await pipe.whileRunning(pipe.lines.after(5, () => pipe.write(linesOf(1, () => first(order)))))
    const feed = count => pipe.write(linesOf(count, i => commandOf(order, i)))
    return { value: await costOfLine(pipe, bytes, feed, linesEach), peer: await costOfEcho(bed, bytes) }
  },
})

const setting = (value, i = 0) => ({ op: 'set', key: `key/${i}`, value })
const publishing = data => ({ op: 'publish', topic: 'orders.new', data })

async function costOfRun(start) {
  const runs = []
  while (runs.length < STARTS) runs.push(await start().ended())
  return median(runs)
}

export const COMMANDS = [
  piping('send and receive', order => ({ op: 'send', data: JSON.stringify(order) })),
  piping('set', setting),
  piping('get', () => ({ op: 'get', key: 'key/0' }), { first: setting }),
  piping('publish and receive', publishing, { first: () => ({ op: 'subscribe', pattern: '>' }), linesEach: 2 }),
  {
    name: 'command: sub, for each line',
    ...LINES,
    async measure(bed, bytes) {
      const [bus] = await bed.buses(1)
      const order = orderOf(bytes)
      // The retained value shows that the command has subscribed.
      await bus.publish('orders.old', order, { retain: true })
      const sub = bed.joining('sub', 'orders.*')
      await sub.whileRunning(sub.lines.reach(1))
      const feed = count => times(count, () => bus.publish('orders.new', order))
      return { value: await costOfLine(sub, bytes, feed), peer: await costOfEcho(bed, bytes) }
    },
  },
  {
    name: 'command: --version',
    sizes: [1],
    peer: 'empty Node.js',
    needsWarmUp: false,
    measure: async bed => ({
      value: await costOfRun(() => bed.tutti('--version')),
      peer: await costOfRun(() => bed.node('-e', '')),
    }),
  },
]
