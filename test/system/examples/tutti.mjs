/** The package with other defaults: see loopback.mjs. */
import { join as joinGroup } from 'tutti'

export * from 'tutti'

const defaults = JSON.parse(process.env.TUTTI_TEST_JOIN)

export async function join(name, options) {
  if (!process.env.TUTTI_TEST_FATAL) return joinGroup(name, { ...defaults, ...options })
  // The member runs alone, and then leaves without the program's request, as it does after a fatal error.
  const group = await joinGroup(name, { ...defaults, ...options, servers: 1 })
  group.on('left', () => console.log('the member has ended'))
  setTimeout(() => group.leave(), 500)
  return group
}
