/** The package with other defaults: see loopback.mjs. */
import { join as joinGroup } from 'tutti'

export * from 'tutti'

const defaults = JSON.parse(process.env.TUTTI_TEST_JOIN)

export const join = (group, options) => joinGroup(group, { ...defaults, ...options })
