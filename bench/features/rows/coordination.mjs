import { leader } from 'tutti/leader'
import { lock } from 'tutti/lock'
import { runOnce } from 'tutti/run-once'
import { shards } from 'tutti/shards'
import { transactions } from 'tutti/transactions'
import { costOf, EventCount, spentOn, times } from '../cost.mjs'
import { OPEN_MAPS, openMaps } from '../data.mjs'

const PARTICIPANT = { prepare() {}, commit() {}, abort() {} }

export const COORDINATION = [
  {
    name: 'lock: take a free one',
    ...OPEN_MAPS,
    async measure(bed, maps) {
      const [group] = await bed.servers(1)
      await openMaps(group, maps)
      return costOf(i => lock(group, `job ${i}`, () => {}), { inFlight: 50 })
    },
  },
  {
    name: 'lock: wait in line',
    of: 'waiting calls',
    sizes: [20, 1_500],
    async measure(bed, inFlight) {
      const groups = await bed.servers(2)
      return costOf(i => lock(groups[i % 2], 'printer', () => {}), { inFlight })
    },
  },
  {
    name: 'leader: win a role and resign',
    of: 'other roles',
    sizes: [20, 4_000],
    async measure(bed, roles) {
      const [group] = await bed.servers(1)
      const win = role => new Promise(resolve => void leader(group, role, () => resolve()))
      await times(roles, i => win(`held ${i}`))
      const winAndResign = async i => {
        const resignation = new AbortController()
        await leader(group, `role ${i}`, () => resignation.abort(), { signal: resignation.signal })
      }
      return costOf(winAndResign, { inFlight: 10 })
    },
  },
  {
    name: 'runOnce: a new key',
    of: 'earlier keys',
    sizes: [300, 20_000],
    async measure(bed, keys) {
      const [group] = await bed.servers(1)
      await times(keys, i => runOnce(group, `old ${i}`))
      return costOf(i => runOnce(group, `new ${i}`), { inFlight: 50 })
    },
  },
  {
    name: 'shards: move one to a joiner',
    of: 'shards',
    sizes: [50, 900],
    async measure(bed, count) {
      const [holder, joiner] = await bed.servers(2)
      const started = new EventCount()
      const share = (group, starts) => started.after(starts, () => void shards(group, 'jobs', count, started.addOne))
      await share(holder, count)
      return (await spentOn(() => share(joiner, count / 2))) / (count / 2)
    },
  },
  {
    name: 'transaction: commit at two members',
    of: 'calls at once',
    sizes: [20, 2_000],
    async measure(bed, inFlight) {
      const groups = await bed.servers(2)
      const [bank] = await Promise.all(groups.map(group => transactions(group, 'bank', PARTICIPANT)))
      await bank.waitFor(['s0', 's1'])
      return costOf(() => bank.transaction({ s0: -1, s1: 1 }), { inFlight })
    },
  },
]
