// Runs the short set on a Windows build of Node.js under Wine. WINDOWS_NODE names a node.exe; otherwise micromamba fetches one.
import { spawnSync } from 'node:child_process'
import { mkdtempSync, openSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

const folder = mkdtempSync(join(tmpdir(), 'tutti-wine-'))
const env = {
  ...process.env,
  WINEPREFIX: join(folder, 'prefix'),
  WINEDEBUG: '-all',
  WINEDLLOVERRIDES: 'mscoree,mshtml=',
}
// Under Wine, Node.js cannot write to a Unix pipe.
const output = openSync(join(folder, 'output'), 'a')

function run(program, ...args) {
  const { error, status } = spawnSync(program, args, {
    cwd: import.meta.dirname,
    env,
    stdio: ['ignore', output, output],
  })
  if (error?.code === 'ENOENT') throw new Error(`${program} is not installed; see test/README.md`)
  if (status !== 0) throw new Error(`${program} ${args.join(' ')} failed: ${error?.message ?? `exit code ${status}`}`)
}

function fetchNode() {
  const source = ['--platform', 'win-64', '--no-deps', '--override-channels', '-c', 'conda-forge', 'nodejs=26']
  run('micromamba', 'create', '-q', '-y', '-p', join(folder, 'node'), ...source)
  return join(folder, 'node/node.exe')
}

try {
  run('wine', 'winecfg', '-v', 'win10')
  run('wine', process.env.WINDOWS_NODE ?? fetchNode(), 'smoke.mjs')
} finally {
  // This ends only the processes of this prefix.
  for (const flag of ['-k', '-w']) spawnSync('wineserver', [flag], { env })
  process.stdout.write(readFileSync(join(folder, 'output')))
  rmSync(folder, { recursive: true, force: true })
}
