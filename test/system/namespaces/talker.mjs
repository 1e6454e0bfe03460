// A member of the group `shop` that keeps sending to all members and to each one. It prints its views, its count of
// packets from other hosts, and whom it hears in each view. Argument: JSON with the options of `join`, `sendMs`, and
// `entry` for the URL of another release. If `join` rejects, it tries again with the options in `next`.
const { entry = 'tutti', next, sendMs = 10, ...options } = JSON.parse(process.argv[2])
const { join } = await import(entry)

const enter = more => join('shop', { ...(!options.byzantine && { failureTimeoutMs: 20_000 }), ...options, ...more })
const group = await enter().catch(error => {
  console.log('rejected', error.code, error.message)
  return next ? enter(next) : process.exit(1)
})
const heard = new Set()
const show = ({ members }) => console.log('view of', members.length)
group.on('view', show)
group.on('error', error => console.log('error', error.code))
group.on('message', ({ from }) => {
  if (!heard.has(from.name)) console.log('hears', from.name)
  heard.add(from.name)
})
process.on('SIGUSR2', () => {
  heard.clear()
  console.log('dropped', group.stats().dropped.host ?? 0)
})
process.once('SIGTERM', () => group.leave().then(() => process.exit()))
show(group.view)

setInterval(() => {
  // Sends fail while the member is excluded, which some tests bring about.
  group.send('x'.repeat(3_000)).catch(() => {})
  for (const { name } of group.view.members) if (name !== group.self.name) group.tell(name, 'y').catch(() => {})
}, sendMs)
