import { execFile } from 'node:child_process'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../ports.js'

test("receiving leaves the application's V8 flags and its collector alone", async () => {
  const program = `
    import { setFlagsFromString } from 'node:v8'
    import { runInNewContext } from 'node:vm'
    import { join } from ${JSON.stringify(new URL('../../dist/src/index.js', import.meta.url).href)}
    setFlagsFromString('--expose-gc')
    let calls = 0
    globalThis.gc = () => calls++
    const group = await join('runtime', { interface: '127.0.0.1', port: ${freePort()} })
    let bytes = 0
    group.on('message', ({ data }) => (bytes += data.length))
    while (bytes < 32 << 20) await group.send(new Uint8Array(60_000))
    await group.leave()
    console.log(calls, runInNewContext('typeof gc'))`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  expect(stdout).toBe('0 function\n')
})
