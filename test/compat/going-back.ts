import { execSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { ROOT } from './release.js'

const [, STEP] = /## Going back\n.*?```sh\n(.*?)```/s.exec(readFileSync(`${ROOT}docs/operations/upgrades.md`, 'utf8'))!

/** Takes the manual's step for going back to the previous release, in the log directory of a stopped member. */
export const goBack = (dir: string): void => void execSync(STEP, { cwd: dir })
