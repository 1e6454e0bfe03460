import type { JoinOptions } from 'tutti'
import { expect, onTestFinished } from 'vitest'
import { Forked } from '../../../bench/harness/forked.js'
import { loopback, temporaryDirectory } from '../loopback.js'

const MEMBER = new URL('./member.mjs', import.meta.url)

/** Starts a member of the build in `root`. Returns a function that runs a command of member.mjs there. */
async function start(root: string, heapMiB: number, options: JoinOptions) {
  const launcher = ['env', `NODE_OPTIONS=--max-old-space-size=${heapMiB} --max-semi-space-size=2 --no-warnings`]
  const member = new Forked(MEMBER, { root, ...options, failureTimeoutMs: 60_000 }, launcher)
  onTestFinished(() => member.stop())
  expect(await member.ask(['join'])).toBe('joined')
  return (...command: (string | number)[]) => member.ask(command).catch(({ message }) => message)
}

/** Their counts do not depend on timing. A failure is a command with an error, a wrong result or a dead process. */
export const REAL_PROGRAMS: Record<string, (root: string) => Promise<Record<string, number>>> = {
  async 'web server'(root) {
    const server = await start(root, 128, { ...loopback(), servers: 1 })
    expect(await server('serve')).toBe(1)
    return { warnings: await server('warnings') }
  },

  /** Each map takes a tenth of the heap. */
  async 'report over closed maps'(root) {
    const options = { ...loopback(), name: 'a', servers: 1, log: { dir: temporaryDirectory() } }
    const writer = await start(root, 256, options)
    expect(await writer('record', 10, 800)).toBe('recorded')
    const reader = await start(root, 32, options)
    return { failures: Number((await reader('report', 10)) !== 8_000) }
  },

  /** The map takes a fifth of each heap, and a request fills seven eighths of it. */
  async 'requests with much garbage'(root) {
    const options = loopback()
    const server = await start(root, 64, { ...options, servers: 1 })
    expect([await server('open'), await server('fill', 2_800)]).toEqual([0, 2_800])
    const client = await start(root, 64, { ...options, voter: false })
    expect(await client('open')).toBe(2_800)
    const failures = async (member: typeof server, name: string) => {
      for (let request = 0; request < 5; request++) expect(await member('render', 56)).toBe('rendered')
      return Number((await member('order', name)) !== 'new')
    }
    return { clientFailures: await failures(client, 'first'), serverFailures: await failures(server, 'second') }
  },
}
