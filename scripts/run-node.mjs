import { spawn } from 'node:child_process'
import { once } from 'node:events'

/** Runs a script in a process of its own, with this one's output. Rejects if it fails. */
export async function runNode(script, ...args) {
  const [code, signal] = await once(spawn(process.execPath, [script, ...args], { stdio: 'inherit' }), 'exit')
  if (code !== 0) throw new Error(`${script} ended with ${signal ?? `exit code ${code}`}`)
}
