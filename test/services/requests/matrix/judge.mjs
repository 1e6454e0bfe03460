import { BOUNDS } from './bounds.mjs'
import { begin, SITUATIONS, sim } from './kit.mjs'
import './overload.mjs'
import './order.mjs'
import './balance.mjs'
import './aborts.mjs'
import './recovery.mjs'
import './running-max.mjs'

export { SITUATIONS }

/** Runs a situation. Resolves with its figures, and with the `faults` among them. */
export async function judge(name, seed) {
  begin(seed)
  const { calls, reordered = 0, twice = 0, shares = [], note } = await SITUATIONS.get(name).run()
  await sim.close()
  const percent = (100 * calls.filter(({ error }) => error).length) / calls.length
  const p99Ms = calls.map(({ tookMs }) => tookMs).sort((a, b) => b - a)[Math.floor(calls.length / 100)]
  const [percentMax, p99MsMax] = BOUNDS[name]
  const faults = [
    percent > percentMax && `more than ${percentMax} % fail`,
    p99Ms > p99MsMax && `the p99 is above ${p99MsMax} ms`,
    reordered > 0 && `${reordered} ran out of order`,
    twice > 0 && `${twice} ran twice`,
    shares.some(share => share < calls.length / shares.length / 3) && `the shares are ${shares.join(':')}`,
  ]
  return { percent, p99Ms, note, faults: faults.filter(Boolean) }
}
