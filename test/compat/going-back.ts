import { execSync } from 'node:child_process'

const STEP = `find . -maxdepth 1 -name '*.seg' -exec sh -c 'mv -n "$1" "\${1%.seg}.log"' sh {} ';' && rm -f 0000000000000000.log`

/** Gives the files of a stopped member's log the names that they had before format 9. */
export const goBack = (dir: string): void => void execSync(STEP, { cwd: dir })
