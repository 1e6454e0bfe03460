import { TuttiError } from './errors.js'

const MAJOR_MIN = 26

/** npm only warns of `engines`, and a missing feature could otherwise fail in the middle of a run. */
export function checkNodeVersion(): void {
  if (Number.parseInt(process.versions.node, 10) < MAJOR_MIN)
    throw new TuttiError('ERR_TUTTI_VERSION', `tutti needs Node.js ${MAJOR_MIN} or later, not ${process.version}`)
}
