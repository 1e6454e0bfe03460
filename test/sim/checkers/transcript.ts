import type { Order } from '../../../src/base/types.js'
import type { TraceLine } from '../../../src/sim/trace.js'

/**
 * Builds a trace from text. Each line is one action of a process. A process has the name of its member, with a prime after
 * a restart: a, a'. After an exclusion its new incarnation has a star: a, a*. Messages name their sender in the same way:
 * `b delivers hello from a' in 2`.
 *
 *   a starts | a starts in orders | a sends hello | a sends hello as 7 | a packed 7 in 1 | a packed 7 in 1 of y | a is refused 7
 *   a tells b hello | a tells b hello as 7
 *   b delivers hello from a in 1 | b is told hello from a | b is excluded, now b* | b gives way to y | b goes on as y
 *   b loses an offer
 *   b wants to leave | b leaves | b fails | b fails with LEFT | b crashes | b blocks for no-quorum | b unblocks for no-quorum
 *
 * Order and safety; the default is FIFO and not safe. `as 5` means total order with index 5:
 *
 *   a sends hello causally | a sends hello totally | a sends hello safely | a sends hello totally safely as 7
 *   b delivers hello from a in 1 causally | b delivers hello from a in 1 as 5 safely | b delivers hello from a in 1 at the close
 *
 * The same with token 9: b delivers hello from a in 1 as 5 for 9. Another channel takes indices from now on: a opens news
 *
 * The state `two` of an application at the position `view2`: b has two at view2
 *
 * With `servers`: a starts as one of 3. A firewall refuses ports: a is misled in 2
 *
 * Reading a log: b restores up to 4 | b replays hello from a in 1 as 5 | b has recovered
 *
 * Views; the default lineage is x. A member with a question mark does not vote:
 *
 *   a sees 1: a b c? | a sees 1 of y: a b | a sees 2 with a b: a b c (its transfer) | a sees 2 aside: a (not primary)
 *   a sees 3: a b d; joined d, left c
 *   a ends in 3 of a* b as a*, without a reader
 *
 * Agreement on the successor of a view. A ballot is round.rank, and `as` gives the rank of the acceptor:
 *
 *   a promises 2.0 as 1 | a promises 2.0 as 1 with X in 1.2 | a proposes X in 2.0 to 0 1 2 | a votes in 2.0 as 1 | a decides X
 *   a proposes X in 2.0 to 0 1, 3 seats of 0 1 2 | a decides X for 3 survivors
 */
export function transcript(text: string): TraceLine[] {
  return text
    .split('\n')
    .map(line => line.trim())
    .filter(line => line !== '')
    .map(lineOf)
}

const TAG = 7

const nameOf = (process: string): string => process.replace(/['*?]+$/, '')
const incarnationOf = (process: string): string => `life of ${process.replace('?', '')}`
const words = (text: string): string[] => text.split(' ').filter(word => word !== '')

function ballotOf(text: string): number {
  const [round, rank] = text.split('.').map(Number)
  return round * 65_536 + rank
}

const orderOf = (adverb: string | undefined): Order =>
  adverb === ' causally' ? 'causal' : adverb === ' totally' ? 'total' : 'fifo'

const memberOf = (text: string) => ({
  name: nameOf(text),
  incarnation: incarnationOf(text),
  voter: !text.endsWith('?'),
})

function lineOf(text: string): TraceLine {
  const [process, rest] = cut(text, ' ')
  const self = { name: nameOf(process), incarnation: incarnationOf(process) }
  const forms: [RegExp, (...groups: string[]) => TraceLine][] = [
    [/^starts$/, () => ({ process, event: 'ready', ...self })],
    [/^starts as one of (\d+)$/, servers => ({ process, event: 'ready', ...self, servers: Number(servers) })],
    [/^is misled in (\d+)$/, view => ({ process, event: 'misled', tag: TAG, lineage: 'x', view: Number(view) })],
    [
      /^ends in (\d+) of (.+) as (\S+), without a reader$/,
      (id, members, now) => ({
        process,
        event: 'unread-view',
        lineage: 'x',
        id: Number(id),
        members: words(members).map(memberOf),
        incarnation: incarnationOf(now),
      }),
    ],
    [/^starts in (\S+)$/, group => ({ process, event: 'ready', ...self, group })],
    [
      /^sees (\d+)(?: of (\S+))?( aside)?(?: with([^:]*))?: ([^;]*)(?:; joined(.*), left(.*))?$/,
      (id, lineage = 'x', aside, transfer, members, joined, left) => ({
        process,
        event: 'view',
        lineage,
        id: Number(id),
        members: words(members).map(memberOf),
        primary: aside === undefined,
        ...(transfer === undefined ? {} : { transfer: words(transfer) }),
        ...(joined === undefined
          ? {}
          : { change: { joined: words(joined).map(nameOf), left: words(left).map(nameOf) } }),
      }),
    ],
    [
      /^sends (\S+)( causally| totally)?( safely)?(?: as (\S+))?$/,
      (data, order, safe, id) => ({
        process,
        op: 'send',
        data,
        order: orderOf(order),
        ...(safe && { safe: true }),
        ...(id && { id }),
      }),
    ],
    [
      /^packed (\S+) in (\d+)(?: of (\S+))?$/,
      (id, view, lineage) => ({ process, event: 'sent', id, view: Number(view), ...(lineage && { lineage }) }),
    ],
    [/^is refused (\S+)$/, id => ({ process, event: 'error', id, code: 'ERR_TUTTI_LEFT', message: 'left' })],
    [
      /^tells (\S+) (\S+)(?: as (\S+))?$/,
      (to, data, id) => ({ process, op: 'tell', to: nameOf(to), data, ...(id && { id }) }),
    ],
    [
      /^delivers (\S+) from (\S+) in (\d+)( causally| totally)?(?: as (\d+))?(?: for (\d+))?( safely| at the close)?$/,
      (data, from, view, order, index, token, safe) => ({
        process,
        event: 'message',
        from: nameOf(from),
        incarnation: incarnationOf(from),
        view: Number(view),
        order: index === undefined ? orderOf(order) : 'total',
        ...(index && { index: Number(index) }),
        ...(token && { token: Number(token) }),
        ...(safe && { safe: safe === ' safely' || 'close' }),
        data,
      }),
    ],
    [
      /^is told (\S+) from (\S+)$/,
      (data, from) => ({ process, event: 'told', from: nameOf(from), incarnation: incarnationOf(from), data }),
    ],
    [/^is excluded, now (\S+)$/, now => ({ process, event: 'excluded', incarnation: incarnationOf(now) })],
    [/^gives way to (\S+)$/, lineage => ({ process, event: 'merged', lineage, won: false })],
    [/^goes on as (\S+)$/, lineage => ({ process, event: 'merged', lineage, won: true })],
    [/^has (\S+) at (\S+)$/, (state, at) => ({ process, event: 'state', at, state })],
    [/^restores up to (\d+)$/, index => ({ process, event: 'restore', index: Number(index) })],
    [/^replays (.*)$/, message => ({ ...lineOf(`${process} delivers ${message}`), replay: true })],
    [/^has recovered$/, () => ({ process, event: 'recovered' })],
    [/^opens (\S+)$/, name => ({ process, op: 'channel', name })],
    [/^wants to leave$/, () => ({ process, op: 'leave' })],
    [/^leaves$/, () => ({ process, event: 'left' })],
    [/^fails$/, () => ({ process, event: 'error', code: 'ERR_TUTTI_LEAVE_TIMEOUT', message: 'took too long' })],
    [/^loses an offer$/, () => ({ process, event: 'error', code: 'ERR_TUTTI_FATE_UNKNOWN', message: 'in part' })],
    [/^fails with LEFT$/, () => ({ process, event: 'error', code: 'ERR_TUTTI_LEFT', message: 'is leaving' })],
    [/^blocks for (\S+)$/, reason => ({ process, event: 'blocked', reason })],
    [/^unblocks for (\S+)$/, reason => ({ process, event: 'unblocked', reason })],
    [/^crashes$/, () => ({ process, event: 'crashed' })],
    [
      /^promises (\S+) as (\d+)(?: with (\S+) in (\S+))?$/,
      (ballot, rank, value, voted) => ({
        process,
        event: 'promised',
        tag: TAG,
        ballot: ballotOf(ballot),
        rank: Number(rank),
        ...(value === undefined ? {} : { accepted: { ballot: ballotOf(voted), value } }),
      }),
    ],
    [
      /^(proposes|founds) (\S+) in (\S+) to ?([\d ]*)((?:, \d+ seats of [\d ]+)*)$/,
      (verb, value, ballot, voters, seats) => ({
        process,
        event: 'proposed',
        tag: TAG,
        ballot: ballotOf(ballot),
        value,
        voters: words(voters).map(Number),
        ...(seats && { seats: seats.split(', ').slice(1).map(seatsOf) }),
        ...(verb === 'founds' && { founds: true }),
      }),
    ],
    [
      /^votes in (\S+) as (\d+)$/,
      (ballot, rank) => ({ process, event: 'accepted', tag: TAG, ballot: ballotOf(ballot), rank: Number(rank) }),
    ],
    [
      /^decides (\S+)(?: for (\d+) survivors)?$/,
      (value, count) => ({ process, event: 'decided', tag: TAG, value, ...(count && { survivors: Number(count) }) }),
    ],
  ]
  for (const [form, make] of forms) {
    const match = form.exec(rest)
    if (match) return make(...match.slice(1))
  }
  throw new Error(`not a line of a transcript: ${text}`)
}

function cut(text: string, by: string): [string, string] {
  const at = text.indexOf(by)
  return [text.slice(0, at), text.slice(at + 1)]
}

function seatsOf(text: string): { count: number; ranks: number[] } {
  const [count, ...ranks] = text.match(/\d+/g)!.map(Number)
  return { count, ranks }
}
