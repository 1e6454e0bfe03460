import { readFileSync } from 'node:fs'

const { version } = JSON.parse(readFileSync(new URL('node_modules/tutti/package.json', import.meta.url)))

/** The options that open a group to other hosts. Release 0.10 is open by default, and refuses `secret: false`. */
export const OPEN = version.startsWith('0.10.') ? {} : { secret: false }
