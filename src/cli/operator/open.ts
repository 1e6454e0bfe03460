import { setTimeout as sleep } from 'node:timers/promises'
import { openObserver } from 'tutti'
import { type NetworkFlags, networkOptionsOf } from '../member-options.js'
import { Operator } from './operator.js'

/** Runs `use` with an operator on the real network. */
export async function withOperator<T>(
  group: string,
  flags: NetworkFlags,
  use: (operator: Operator) => Promise<T>,
): Promise<T> {
  const observer = await openObserver(group, networkOptionsOf(flags))
  try {
    return await use(new Operator(observer, { now: () => performance.now(), sleep }))
  } finally {
    await observer.close()
  }
}
