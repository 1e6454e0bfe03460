import type { LanFigures } from './meter.js'
import type { LanSettings } from './settings.js'

export interface LanMember extends LanFigures {
  readonly name: string
  readonly address: string
  readonly isSender: boolean
}

/** What has limited the rate of a run. */
export interface LanLimit {
  readonly cause: 'rate' | 'cap' | 'starved' | 'cpu' | 'disk' | 'host' | 'loss' | 'window' | 'link'
  /** The member at which the cause lies, if that is known. */
  readonly member: string | null
  /** A sentence with the remedy. */
  readonly text: string
}

/** A sender that reaches this share of `rate` has kept up. */
const RATE_KEPT = 0.97
/** Even the slowest member is idle at times, while it waits for reports. */
const BUSY_PERCENT = 80
/** A member that runs for less than this share of its busy time is waiting for a processor. */
const RUNNING_SHARE = 0.6
/** Congestion control alone causes fewer repairs than this share of the packets. */
const LOSSY = 0.08

/** The first cause that explains the figures of at least one sender, and of any other members. */
export function limitOf({ rate, log, peers }: LanSettings, members: readonly LanMember[]): LanLimit {
  const senders = members.filter(({ isSender }) => isSender)
  const most = (figure: (member: LanMember) => number, among = members): LanMember =>
    among.reduce((a, b) => (figure(b) > figure(a) ? b : a))
  const limit = (cause: LanLimit['cause'], member: string | null, what: string, remedy: string): LanLimit => ({
    cause,
    member,
    text: `The limit was ${what}: ${remedy}.`,
  })

  if (rate !== undefined && senders.every(({ sentPerSecond }) => sentPerSecond >= RATE_KEPT * rate))
    return limit('rate', null, '--rate', 'leave it out to find the highest rate')
  if (senders.every(({ limitedBy }) => limitedBy === 'cap'))
    return limit('cap', null, '--bytes-per-second-max', 'raise it, or leave it out')

  const busy = members.filter(({ busyPercent }) => busyPercent >= BUSY_PERCENT)
  const held = senders.find(({ limitedBy }) => limitedBy === 'reader')
  if (log && held !== undefined && busy.length === 0)
    return limit('disk', held.slowReader, `the log of ${held.slowReader ?? 'a member'}`, 'put it on a faster disk')
  if (members.every(({ address }) => address === members[0].address))
    return limit('host', null, 'the CPU of the host that all members share', 'run each on its own to measure a network')

  const starved = busy.filter(({ cpuPercent, busyPercent }) => cpuPercent < RUNNING_SHARE * busyPercent)
  if (starved.length > 0) {
    const { name, address, cpuPercent } = most(each => each.busyPercent - each.cpuPercent, starved)
    const what = `${name} (${address}), which got only ${Math.round(cpuPercent)} % of a core`
    return limit('starved', name, what, 'stop other work on that host, or raise its CPU quota')
  }
  if (busy.length > 0) {
    const { name, address } = most(each => each.busyPercent)
    const remedy = 'send fewer and larger messages, and run `tutti probe` there to check its fast path'
    return limit('cpu', name, `the CPU of ${name} (${address})`, remedy)
  }

  const { repairs, packets } = most(each => each.repairs)
  if (repairs > LOSSY * packets) {
    const { name, address } = most(each => each.nacks)
    const remedy = `check that link${peers ? '' : ', and on Wi-Fi try --peers'}`
    return limit('loss', name, `packet loss, most of all on the way to ${name} (${address})`, remedy)
  }
  if (held !== undefined)
    return limit('window', null, 'the send window', 'run `tutti probe` on each host to check its receive buffer')

  const mbit = Math.max(...members.flatMap(({ mbitIn, mbitOut }) => [mbitIn, mbitOut]))
  const isCopied = peers && members.length > 2 && senders.length < members.length
  const remedy = `use a faster one${isCopied ? ', or multicast, which sends each message once' : ''}`
  return limit('link', null, `the slowest link, at ${Number(mbit.toPrecision(3))} Mbit/s`, remedy)
}
