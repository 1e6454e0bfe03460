import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import type { Simulation } from 'tutti/sim'
import { replaceFile } from '../../campaigns/damage.js'
import { temporaryDirectory } from './loopback.js'
import { ROOT } from './release.js'

/** Puts the logs of an archive in old-rules/ on the simulated disks of its members. Returns the unpacked folder. */
export function installArchive(sim: Simulation, archive: string): string {
  const dir = temporaryDirectory()
  execFileSync('tar', ['-xzf', `${ROOT}test/compat/old-rules/${archive}.tar.gz`, '-C', dir])
  for (const { name } of readdirSync(dir, { withFileTypes: true }).filter(entry => entry.isDirectory()))
    for (const file of readdirSync(`${dir}/${name}`))
      replaceFile(sim.disk(name, 'log'), file, readFileSync(`${dir}/${name}/${file}`))
  return dir
}
