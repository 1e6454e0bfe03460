import { Forked } from '../../build/bench/harness/forked.js'
import { freeGroup } from '../../build/bench/harness/ports.js'
import { Workspace } from '../harness/workspace.mjs'

const MEMBER = new URL('./member.mjs', import.meta.url)
const LAUNCHER = ['env', 'NODE_OPTIONS=--max-old-space-size=1024 --no-warnings']

/** Passes `use` a function that starts a member of a new group. */
async function inGroup(use) {
  const { group, port } = freeGroup(1)
  const workspace = new Workspace()
  async function start(options) {
    const member = new Forked(MEMBER, { group, options: { port, ...options } }, LAUNCHER)
    workspace.keep(member)
    await member.next()
    return { openSeconds: await member.ask(['open']), ask: (...command) => member.ask(command) }
  }
  try {
    return await use(start, workspace.dir)
  } finally {
    await workspace.stop()
  }
}

/** Each measures some of the section's columns. */
export const TRIALS = [
  ({ orders }) =>
    inGroup(async (start, dir) => {
      // An automatic checkpoint would delay the one that is timed.
      const server = await start({ servers: 1, log: { dir, checkpointBytes: 2 ** 30 } })
      await server.ask('write', 'order', orders)
      const checkpointSeconds = await server.ask('checkpoint')
      const { openSeconds } = await start({ voter: false })
      await server.ask('readOnce')
      return { checkpointSeconds, openSeconds, readMegabytes: await server.ask('megabytes') }
    }),
  ({ objects }) =>
    inGroup(async start => {
      const member = await start()
      await member.ask('write', 'small', objects)
      return { unreadMegabytes: await member.ask('megabytes') }
    }),
  ({ hot }) =>
    inGroup(async start => {
      const [writer] = [await start(), await start()]
      await writer.ask('write', 'small', 3 * hot, hot)
      const sets = await writer.ask('write', 'small', 15 * hot, hot)
      await writer.ask('readOften')
      return { sets, gets: (await writer.ask('readOften')) / 1e6 }
    }),
]
