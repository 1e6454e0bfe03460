import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../compat/loopback.js'
import { freePort } from '../ports.js'

const root = fileURLToPath(new URL('../..', import.meta.url))

const REASON = /^tutti: this member of the group exit has failed: .+ \((ERR_\w+)\)\. The (process|worker thread) exits/m
/** The process was still running a little after its member had left. */
const STAYS = 7

/** It sees the end of the member without a listener, which would count as the application's. */
const PRELUDE = `
  import { once } from 'node:events'
  import { join, openObserver } from 'tutti'
  const watch = group => {
    const stay = () => setTimeout(process.exit, 200, ${STAYS})
    const emit = group.emit
    group.emit = (name, ...args) => (name === 'left' && stay(), emit.call(group, name, ...args))
    return group
  }`

/** A program in which `remove()` is a fatal error for the member `group`. */
const programOf = (options: object, steps: string, others: object[] = [{}]): string => `${PRELUDE}
  const where = { interface: '127.0.0.1', port: ${freePort()} }
  const start = (name, options) => join('exit', { ...where, name, failureTimeoutMs: 30_000, ...options })
  const others = ${JSON.stringify(others)}.map((options, i) => start('a' + i, options))
  const [group] = await Promise.all([start('b', ${JSON.stringify(options)}).then(watch), ...others])
  const observer = await openObserver('exit', where)
  observer.on('report', report => report.name === 'b' && observer.instruct(report, { action: 'leave' }))
  const remove = () => setInterval(() => observer.survey(), 100)
  ${steps}`

async function run(program: string) {
  const args = ['--no-warnings', '--input-type=module', '-e', program]
  const ended = await promisify(execFile)(process.execPath, args, { cwd: root, timeout: 40_000 }).catch(error => error)
  return { code: ended.code ?? 0, output: ended.stdout, reason: REASON.exec(ended.stderr)?.[1] }
}

const exits = (output = '', reason = 'ERR_TUTTI_REMOVED') => ({ code: 1, output, reason })
const stays = (output = '') => ({ code: STAYS, output, reason: undefined })

const ON_ERROR = "group.on('error', error => console.log(error.code));"
const ON_LEFT = "group.on('left', () => console.log('left'));"

test("the process exits and says why, although it listens for 'error' and tutti listens for 'left'", async () => {
  const steps = `
    const { TopicBus } = await import('tutti/bus')
    const { lock } = await import('tutti/lock')
    const { ReplicatedMap } = await import('tutti/map')
    new TopicBus(group).subscribe('news', () => {})
    const map = await ReplicatedMap.open(group, 'map')
    map.watch()
    await lock(group, 'lock', () => {})
    group.signal.addEventListener('abort', () => {})
    console.log(group.listenerCount('left') > 0)
    ${ON_ERROR} remove()`
  expect(await run(programOf({ leaveOn: ['SIGTERM'] }, steps))).toEqual(exits('true\nERR_TUTTI_REMOVED\n'))
})

test.concurrent.each([
  ['exits without any listener', {}, 'remove()', exits()],
  [
    'exits after a loop over the group',
    {},
    "remove(); for await (const _ of group); console.log('end')",
    exits('end\n'),
  ],
  ['exits if the listener was removed', {}, "group.on('left', remove).off('left', remove); remove()", exits()],
  ["stays with a listener for 'left'", {}, `${ON_LEFT} remove()`, stays('left\n')],
  ["stays with `group.once('left')`", {}, "group.once('left', () => {}); remove()", stays()],
  ["stays if 'error' adds that listener", {}, `group.on('error', () => { ${ON_LEFT} }); remove()`, stays('left\n')],
  [
    "stays with `events.once`, which rejects at 'error'",
    {},
    "remove(); await once(group, 'left').catch(error => console.log(error.code))",
    stays('ERR_TUTTI_REMOVED\n'),
  ],
  ['stays after `leave`', {}, 'await group.leave()', stays()],
  [
    'stays after a rejected `join`',
    {},
    "await start('b', { signal: AbortSignal.timeout(50) }).catch(() => group.leave())",
    stays(),
  ],
  ['stays with exitOnFailure: false', { exitOnFailure: false }, 'remove()', stays()],
  [
    'exits with exitOnFailure: true, once the listeners have run',
    { exitOnFailure: true },
    `${ON_ERROR} ${ON_LEFT} remove()`,
    exits('ERR_TUTTI_REMOVED\nleft\n'),
  ],
  ['stays after `leave` with exitOnFailure: true', { exitOnFailure: true }, 'await group.leave()', stays()],
])('the process %s', { tags: 'slow' }, async (_, options, steps, expected) => {
  expect(await run(programOf(options, steps))).toEqual(expected)
})

test.for<[string, (dir: string) => object[]]>([
  ['a server', () => Array(3).fill({ servers: 3 })],
  ['a client of dedicated servers', dir => [{ voter: false }, { servers: 1, witness: true, log: { dir } }]],
])('%s exits', { tags: 'slow' }, async ([, optionsIn]) => {
  const [options, ...others] = optionsIn(temporaryDirectory())
  expect(await run(programOf(options, 'remove()', others))).toEqual(exits())
})

test.for([
  ['a member', 'b', '{}'],
  ['a Byzantine member', 'abcd', '{ byzantine: { key: keys[name].privateKey, members } }'],
])('%s that loses the lock on its log exits', { tags: 'slow' }, async ([, names, options]) => {
  const program = `${PRELUDE}
    import { generateKeyPairSync } from 'node:crypto'
    import { readdirSync, rmSync } from 'node:fs'
    const [names, dir] = [[...'${names}'], ${JSON.stringify(temporaryDirectory())}]
    const keys = Object.fromEntries(names.map(name => [name, generateKeyPairSync('ec', { namedCurve: 'P-256' })]))
    const members = Object.fromEntries(names.map(name => [name, keys[name].publicKey]))
    const where = { interface: '127.0.0.1', port: ${freePort()} }
    const start = name => join('exit', { ...where, name, log: { dir: dir + '/' + name }, ...${options} }).then(watch)
    await Promise.all(names.map(start))
    for (const file of readdirSync(dir + '/b')) if (file.startsWith('lock')) rmSync(dir + '/b/' + file)`
  expect(await run(program)).toEqual(exits('', 'ERR_TUTTI_LOG_LOCKED'))
})

test('in a worker thread, only that thread exits', { tags: 'slow' }, async () => {
  const program = `
    import { Worker } from 'node:worker_threads'
    new Worker(${JSON.stringify(programOf({}, 'remove()'))}, { eval: true }).on('exit', code => console.log(code))`
  expect(await run(program)).toEqual({ code: 0, output: '1\n', reason: 'ERR_TUTTI_REMOVED' })
})
