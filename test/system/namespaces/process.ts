import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { resolve } from 'node:path'
import type { Namespace } from '../../../bench/harness/namespaces/namespace.js'

export const TUTTI = [process.execPath, resolve('dist/src/cli/main.js')]

/** A program that joins the group `shop`, and prints the size of each view. Default: open to other hosts. */
export const member = (options: object = {}): string[] => [
  process.execPath,
  '--input-type=module',
  '--eval',
  `import { join } from 'tutti'
  const group = await join('shop', ${JSON.stringify({ failureTimeoutMs: 20_000, secret: false, ...options })})
  const show = ({ members }) => console.log('view of', members.length)
  show(group.view)
  group.on('view', show)`,
]

/** Starts a process, which ends with its host at the latest. `output` has both of its streams. */
export function start(host: Namespace, command: readonly string[]) {
  const [program, ...args] = [...host.launcher, ...command]
  const child = spawn(program, args, { env: { ...process.env, NO_COLOR: '1' } })
  let output = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', text => (output += text))
  return { child, output: () => output, code: once(child, 'close').then(([code]) => code) }
}
