// @module-tag slow

import { execFileSync, spawnSync } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { Lan } from '../../../bench/harness/namespaces/lan.js'
import { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import manifest from '../../../package.json' with { type: 'json' }
import { commandsIn } from '../../cli/run-here.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { SOAK } from '../../tier.js'
import { notePrintedWarnings } from '../../warnings/warnings.js'
import { start } from '../namespaces/process.js'
import { SESSIONS } from './commands.js'
import { UserShell } from './user-shell.js'

/** Installs the package into an empty project with the commands of the README, and uses it there. */

const root = fileURLToPath(new URL('../../..', import.meta.url))

const readme = readFileSync(join(root, 'README.md'), 'utf8')

/** The first example of the README, which must run without changes. */
function readmeExample(): string {
  const [, example] = /```js\n([\s\S]*?)```/.exec(readme) ?? []
  expect(example).toContain("from 'tutti'")
  return example
}

const SPAWN_OPTIONS = {
  encoding: 'utf8',
  // `npm test --ignore-scripts` passes its flag on, and a git URL needs `prepare`.
  env: { ...process.env, NO_COLOR: '1', npm_config_ignore_scripts: undefined },
  stdio: 'pipe',
  timeout: 600_000,
} as const

const CHROMIUM = '/usr/bin/chromium'
const OBSERVED = `
  import { createServer } from 'node:http'
  import { join } from 'tutti'
  import { observe } from 'tutti/observe'
  const group = await join('choir', { name: 'soprano' })
  createServer(observe(group)).listen(8080, '127.0.0.1', () => console.log('http://127.0.0.1:8080/'))`

/** Commits the working tree, without anything built, to a new repository. Other tests are using the build in `root`. */
function copyRepository(clone: string): void {
  const git = (cwd: string, ...args: string[]) => execFileSync('git', args, { cwd, encoding: 'utf8', stdio: 'pipe' })
  for (const file of git(root, 'ls-files', '-z', '--cached', '--others', '--exclude-standard').split('\0')) {
    if (file !== '' && existsSync(join(root, file))) cpSync(join(root, file), join(clone, file))
  }
  git(clone, 'init')
  git(clone, 'add', '.')
  git(clone, '-c', 'user.name=test', '-c', 'user.email=test@example.com', 'commit', '--no-gpg-sign', '-m', 'Copy')
}

/** Members with default settings need a network namespace, which only root can create. */
const isRoot = process.getuid?.() === 0

describe.runIf(isRoot)('the installed package (root)', () => {
  const temporary = join(tmpdir(), `tutti-package-${randomUUID()}`)
  const clone = join(temporary, 'clone')
  /** The project that has installed the tarball. */
  const folder = join(temporary, 'project')
  const gitFolder = join(temporary, 'git-project')
  const [gitUrl, tarball] = [/`npm install (git\+[^\s`]+)/, /^npm install (\S+\.tgz)/m].map(line =>
    line.exec(readme)![1].replace('/path/to/tutti', clone),
  )
  /** A network namespace with only loopback, so that members with default settings reach no other network. */
  let host: Namespace
  const run = (command: string, args: string[], cwd = folder) => execFileSync(command, args, { ...SPAWN_OPTIONS, cwd })

  const tutti = join(folder, 'node_modules/.bin/tutti')
  function runOnHost(command: string, args: string[], cwd = folder): string {
    const inHost = ['netns', 'exec', host.name, command, ...args]
    const { status, stdout, stderr } = spawnSync('ip', inHost, { ...SPAWN_OPTIONS, cwd })
    notePrintedWarnings(stderr)
    expect(status, stderr).toBe(0)
    return stdout
  }

  /** Runs the example in two processes at the same time, as the README says. Returns the messages that both print. */
  const runTwice = (example: string, cwd = folder) =>
    runOnHost('sh', ['-c', `timeout 40 node ${example} & timeout 40 node ${example}; wait`], cwd).match(
      / says hello$/gm,
    )

  function install(project: string, ...args: string[]): void {
    mkdirSync(project)
    writeFileSync(join(project, 'package.json'), JSON.stringify({ name: 'user', private: true, type: 'module' }))
    run('npm', ['install', '--no-audit', '--prefer-offline', ...args], project)
  }

  beforeAll(() => {
    host = new Namespace('package')
    copyRepository(clone)
    // The git URL builds from nothing, which takes minutes. The tarball has the build that the other tests use.
    if (SOAK) install(gitFolder, gitUrl)
    symlinkSync(join(root, 'node_modules'), join(clone, 'node_modules'))
    for (const built of ['dist', 'build']) cpSync(join(root, built), join(clone, built), { recursive: true })
    run('npm', ['pack'], clone)
    install(folder, '--ignore-scripts', tarball)
  }, 600_000)

  afterAll(() => {
    host.remove()
    rmSync(temporary, { recursive: true, force: true })
  })

  test('has the same files from a git URL as from a tarball', { tags: 'soak' }, () => {
    const packages = [gitFolder, folder].map(project => join(project, 'node_modules/tutti'))
    expect(spawnSync('diff', ['-rq', ...packages], { encoding: 'utf8' })).toMatchObject({ status: 0, stdout: '' })
  })

  test('a global install of the clone provides the command', () => {
    const prefix = join(temporary, 'global')
    run('npm', ['install', '--global', '--no-audit', '--prefix', prefix, '.'], clone)
    expect(tarball).toContain(`tutti-${run(join(prefix, 'bin/tutti'), ['--version']).trim()}.tgz`)
  })

  test('has the built files and the documents, but no sources and no tests', () => {
    const files = readdirSync(join(folder, 'node_modules/tutti'))
    expect(files).toEqual(expect.arrayContaining(['dist', 'proto', 'docs', 'README.md', 'LICENSE']))
    expect(files).not.toContain('test')
    expect(files).not.toContain('src')
  })

  test('npx --no -- tutti demo ends with equal digests', { tags: 'soak' }, () => {
    expect(runOnHost('npx', ['--no', '--', 'tutti', 'demo', '--seconds', '3'])).toMatch(/equal/i)
  })

  test('every entry point imports', () => {
    for (const peer of Object.keys(manifest.peerDependencies))
      symlinkSync(join(root, 'node_modules', peer), join(folder, 'node_modules', peer))
    const names = Object.keys(manifest.exports).flatMap(path => (path.endsWith('.json') ? [] : `tutti${path.slice(1)}`))
    const program =
      'for (const name of process.argv.slice(1)) if (Object.keys(await import(name))[0]) console.log(name)'
    expect(
      run('node', ['--input-type=module', '-e', program, ...names])
        .trim()
        .split('\n'),
    ).toEqual(names)
  })

  test('every command has a session below', () => {
    const shown = Object.keys(SESSIONS).flatMap(names => names.split(' '))
    expect(commandsIn(run(tutti, ['--help'])).sort()).toEqual(shown.sort())
  })

  test.each(Object.entries(SESSIONS))('a session with: %s', (_, session) => session(new UserShell(folder, host.name)))

  test.runIf(existsSync(CHROMIUM))('every web page shows live data in a browser, without an error', async () => {
    const shell = new UserShell(folder, host.name)
    const serve = (args: string, program?: string) => shell.start(args, program).prints(/http:\S+(?=\s)/)
    writeFileSync(join(folder, 'observed.mjs'), OBSERVED)
    const [board, demo] = [await serve('draw board --name ann'), await serve('demo --web')]
    const visits = [
      [await serve('observed.mjs', 'node'), 'td:has-text("soprano")', 'choir'],
      [await serve('top choir --web 8081'), 'td:has-text("soprano")', 'choir'],
      [board, '#sheet', 'board'],
      // The second visitor sees the first.
      [board, '#people:has-text("ann")', 'board'],
      [demo, '.panel .delivery', 'NACKs'],
      [`${demo}#chapter=playground`, 'dd:has-text("violin")', 'Reliable multicast'],
      [`${demo}#chapter=equivocation`, '.panel .delivery', 'two stories'],
    ]
    const args = [join(import.meta.dirname, 'visit-pages.mjs'), CHROMIUM, ...visits.flatMap(each => each.slice(0, 2))]
    const lines = runOnHost('node', args).trim().split('\n')
    expect(lines).toEqual(visits.map(([, , title]) => expect.stringContaining(title)))
  })

  test.each([...(SOAK ? [['a git URL', gitFolder]] : []), ['a tarball', folder]])(
    'the README example prints what the README shows, and no warning, installed from %s',
    async (_, project) => {
      writeFileSync(join(project, 'hello.mjs'), readmeExample())
      const shell = new UserShell(project, host.name)
      const [first, second] = [...readme.matchAll(/^node (hello\.mjs.*)$/gm)].map(([, args]) => args)
      const a = shell.start(first, 'node')
      await a.prints(/waiting/)
      const b = shell.start(second, 'node')
      expect(await Promise.all([a, b].map(({ child }) => once(child, 'close')))).toEqual(Array(2).fill([0, null]))
      expectShown('README.md', 'hello', a.output.stdout.replace(/(b says hello\n)(a says hello\n)/, '$2$1'))
      expect(b.output.stdout.match(/^. says hello$/gm)).toHaveLength(2)
      expect(a.output.stderr + b.output.stderr).toBe('')
    },
  )

  test('the README takes its example to a second machine, which is refused without that step', async () => {
    const lan = Lan.of(2)
    onTestFinished(() => lan.remove())
    const projects = [folder, join(temporary, 'second-project')]
    cpSync(folder, projects[1], { recursive: true, verbatimSymlinks: true })
    const shell = (i: number, script: string) =>
      start(lan.hosts[i], [
        'sh',
        '-ec',
        `cd ${projects[i]}; ${script.replace(/^scp (.*) second:project\//m, `cp $1 ${projects[1]}`)}`,
      ])

    for (const project of projects) writeFileSync(join(project, 'hello.mjs'), readmeExample())
    const lone = shell(0, 'node hello.mjs a')
    await expect.poll(lone.output).toMatch('waiting')
    for (const { code, output } of [shell(1, 'node hello.mjs b'), lone])
      expect([await code, output()]).toEqual([1, expect.stringContaining('tutti key --secret')])

    const [, section] = /### On a second machine\n([\s\S]*?)\n## /.exec(readme)!
    const [, context, added] = /```diff\n (.*)\n\+(.*)\n```/.exec(section)!
    writeFileSync(join(folder, 'hello.mjs'), readmeExample().replace(context, `${context}\n${added}`))
    const [first, second] = [...section.matchAll(/```sh\n([\s\S]*?)```/g)].map(([, script]) => script)
    const a = shell(0, first)
    await expect.poll(a.output).toMatch('waiting')
    const b = shell(1, second)
    expect([await a.code, await b.code]).toEqual([0, 0])
    expectShown('README.md', 'hello', a.output().replace(/(b says hello\n)(a says hello\n)/, '$2$1'))
    expect(b.output().match(/^. says hello$/gm)).toHaveLength(2)
  })

  test('the README example compiles and runs from TypeScript', () => {
    writeFileSync(join(folder, 'example.ts'), readmeExample())
    const options = '{ name: undefined, limits: { windowBytesMax: undefined }, signal: undefined }'
    writeFileSync(
      join(folder, 'options.ts'),
      `import type { JoinOptions } from 'tutti'\nexport const options: JoinOptions = ${options}\n`,
    )
    const compilerOptions = {
      strict: true,
      exactOptionalPropertyTypes: true,
      module: 'nodenext',
      target: 'es2022',
      lib: ['es2023', 'esnext.disposable'],
      outDir: 'out',
      types: ['node'],
      typeRoots: [join(root, 'node_modules/@types')],
    }
    writeFileSync(
      join(folder, 'tsconfig.json'),
      JSON.stringify({ compilerOptions, files: ['example.ts', 'options.ts'] }),
    )
    run('node', [join(root, 'node_modules/typescript/bin/tsc'), '-p', folder])
    expect(runTwice('out/example.js')).toHaveLength(4)
  })

  test('can be loaded with require() from CommonJS', () => {
    writeFileSync(join(folder, 'example.cjs'), "console.log(typeof require('tutti').join)")
    expect(run('node', ['--experimental-require-module', 'example.cjs'])).toContain('function')
  })

  test('works without koffi', { tags: 'soak' }, () => {
    for (const name of ['koffi', '@koromix'])
      rmSync(join(folder, 'node_modules', name), { recursive: true, force: true })
    expect(runOnHost('npx', ['--no', '--', 'tutti', 'demo', '--seconds', '3'])).toMatch(/equal/i)
    expect(runTwice('hello.mjs')).toHaveLength(4)
  })
})
