import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { freePort } from '../ports.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

/** Runs a member `b` until `end` has ended it, in a process that would exit with 7 a little later. */
async function run(exitOnFailure: boolean, end: string) {
  const program = `
    import { join, openObserver } from 'tutti'
    const where = { interface: '127.0.0.1', port: ${freePort()} }
    await join('exit', { ...where, name: 'a', failureTimeoutMs: 30_000 })
    const group = await join('exit', { ...where, name: 'b', exitOnFailure: ${exitOnFailure} })
    group.on('error', error => console.log(error.code))
    group.on('left', () => setTimeout(process.exit, 200, 7)).on('left', () => console.log('left'))
    const observer = await openObserver('exit', where)
    const remove = () =>
      observer.on('report', report => report.name === 'b' && observer.instruct(report, { action: 'leave' })).survey()
    ${end}`
  const args = ['--input-type=module', '-e', program]
  const { code, stdout } = await promisify(execFile)(process.execPath, args, { cwd: root }).catch(error => error)
  return [code, stdout]
}

test.concurrent.each([
  ['exits with 1 once the listeners have run', true, 'remove()', [1, 'ERR_TUTTI_REMOVED\nleft\n']],
  ['is off by default', undefined, 'remove()', [7, 'ERR_TUTTI_REMOVED\nleft\n']],
  ['does not exit after `leave`', true, 'await group.leave()', [7, 'left\n']],
])('exitOnFailure %s', { tags: 'slow' }, async (_, option, end, expected) => {
  expect(await run(option, end)).toEqual(expected)
})
