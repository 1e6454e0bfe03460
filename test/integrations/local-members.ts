import { type Group, join } from 'tutti'
import { ownGroup } from '../cli/pipe-process.js'

const joined: Group[] = []

/** Members of one group on loopback, with real sockets. A busy machine does not cause exclusions. */
export async function localMembers(count: number): Promise<Group[]> {
  const [group, , address, , port] = ownGroup()
  const options = { interface: address, port: Number(port), expect: count, failureTimeoutMs: 10_000 }
  const names = Array.from({ length: count }, (_, i) => `member-${i}`)
  const members = await Promise.all(names.map(name => join(group, { ...options, name })))
  joined.push(...members)
  return members
}

/** Lets all of them leave. */
export async function leaveAll(): Promise<void> {
  await Promise.all(joined.splice(0).map(member => member.leave()))
}
