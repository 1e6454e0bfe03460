import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }

const oldest = Number(packageJson.engines.node.slice('>='.length))

function importOn(major: number, entry: string) {
  const program = `Object.defineProperty(process.versions, 'node', { value: '${major}.0.0' }); import('${entry}')`
  return spawnSync(process.execPath, ['-e', program], { encoding: 'utf8' })
}

test.each(['tutti', 'tutti/log', 'tutti/sim'])('%s refuses a Node.js that package.json does not allow', entry => {
  const { status, stderr } = importOn(oldest - 1, entry)
  expect(status).toBe(1)
  expect(stderr).toContain(`tutti needs Node.js ${oldest} or later`)
  expect(importOn(oldest, entry)).toMatchObject({ status: 0, stderr: '' })
})
