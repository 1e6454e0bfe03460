import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'

/** The script's own child processes get these options too. They save a third of the code generator's time. */
const SHORT_LIVED = `--max-semi-space-size=64 --require ${JSON.stringify(join(import.meta.dirname, 'no-optimizer.cjs'))}`
const env = { ...process.env, NODE_OPTIONS: `${process.env.NODE_OPTIONS ?? ''} ${SHORT_LIVED}` }

/** Runs a script in a process of its own, with this one's output. Rejects if it fails. */
export async function runNode(script, ...args) {
  const [code, signal] = await once(spawn(process.execPath, [script, ...args], { stdio: 'inherit', env }), 'exit')
  if (code !== 0) throw new Error(`${script} ended with ${signal ?? `exit code ${code}`}`)
}
