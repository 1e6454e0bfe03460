/** The package with other defaults: see loopback.mjs. */
import { join as joinGroup, openObserver } from 'tutti'

export * from 'tutti'

const defaults = JSON.parse(process.env.TUTTI_TEST_JOIN)

export async function join(name, options) {
  if (!process.env.TUTTI_TEST_FATAL) return joinGroup(name, { ...defaults, ...options })
  await joinGroup(name, { ...defaults, partition: options?.partition, receive: false })
  const group = await joinGroup(name, { ...defaults, ...options, servers: undefined })
  group.on('error', () => {})
  setTimeout(remove, 500, group)
  return group
}

/** Does what `tutti remove` does, which is a fatal error for the member. */
async function remove(group) {
  const observer = await openObserver(group.name, defaults)
  observer.on('report', report => report.name === group.self.name && observer.instruct(report, { action: 'leave' }))
  observer.survey()
}
