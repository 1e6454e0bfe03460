import { randomInt } from 'node:crypto'
import { Forked } from '../../build/bench/harness/forked.js'

const MEMBER = new URL('./member.mjs', import.meta.url)
const WARM_UP_SECONDS = 1

const all = (members, ...command) => Promise.all(members.map(member => member.ask(command)))

/** Calls `use` with three member processes, which run `program` and get `settings` among their options. */
export async function withMembers(use, program = MEMBER, settings = {}) {
  const options = { ...settings, port: randomInt(20_000, 32_000), interface: '127.0.0.1' }
  const members = ['a', 'b', 'c'].map(name => new Forked(program, { ...options, name }))
  try {
    await all(members, 'open')
    return await use(members)
  } finally {
    await Promise.all(members.map(member => member.stop()))
  }
}

/** Returns the calls per second of these members together. Throws if a counter has missed a call. */
export async function rateOf(members, call, inFlight, seconds) {
  const warmUp = await all(members, 'repeat', { call, inFlight, seconds: Math.min(seconds, WARM_UP_SECONDS) })
  const results = await all(members, 'repeat', { call, inFlight, seconds })
  const calls = [...warmUp, ...results].reduce((sum, { count }) => sum + count, 0)
  const { value } = await members[0].ask(['read', call])
  if (call !== 'set' && value !== calls) throw new Error(`${calls} calls of ${call} have counted to ${value}`)
  return results.reduce((sum, { perSecond }) => sum + perSecond, 0)
}

/** Lets that many entries expire at the same moment, and returns the worst figures among the members. */
export async function expireTogether(members, entries, fillMs) {
  const endMs = Date.now() + fillMs
  await members[0].ask(['fill', { entries, endMs }])
  const results = await all(members, 'expire', endMs)
  if (results.some(({ size }) => size !== entries)) throw new Error('entries have expired before the measurement')
  const worst = figure => Math.max(...results.map(result => result[figure]))
  return { goneMs: worst('goneMs'), stallMs: worst('stallMs'), exclusions: worst('exclusions') }
}
