// @module-tag slow

import { expect, test } from 'vitest'

/**
 * A model of docs/internals/recovery.md#the-gate. It begins where model.test.ts ends: the members of a view deliver
 * prefixes of one history, with either value of `confirm`. It explores every interleaving of deliveries, syncs,
 * transfers and restarts of three servers. A history is a text, and each change is the digit of its era.
 */

type Fault =
  | 'shows a change on delivery'
  | 'counts its own disk alone'
  | 'shows the tail of a restart at once'
  | 'counts disks that lack the view'
  | 'opens the gate when it is excluded'
  | 'holds the transfer of the log back'

interface Log {
  readonly era: number
  readonly text: string
}

interface State {
  /** The group's history, and the log from which its era began. */
  readonly group: Log
  readonly tail: string
  readonly tailEra: number
  readonly logs: readonly Log[]
  readonly disks: readonly Log[]
  /** The longest history that a copy has shown. */
  readonly shown: string
}

const [ERAS, CHANGES] = [4, 2]
const MAJORITIES = [
  [0, 1],
  [0, 2],
  [1, 2],
]

function mayShow({ group, tail, disks }: State, rank: number, text: string, fault?: Fault): boolean {
  const has = (disk: Log) =>
    disk.text.startsWith(text) && (disk.era === group.era || fault === 'counts disks that lack the view')
  if (fault === 'shows a change on delivery') return true
  if (fault === 'counts its own disk alone') return has(disks[rank])
  return disks.filter(has).length >= 2 || (fault === 'shows the tail of a restart at once' && tail.startsWith(text))
}

/** What the servers do by themselves. */
function* work(state: State, fault?: Fault): Generator<State> {
  const { group, tail, logs, disks, shown } = state
  for (const [rank, log] of logs.entries()) {
    const append = (era: number, text: string) => ({ ...state, logs: logs.with(rank, { era, text }) })
    const next = log.text.slice(0, shown.length + 1)
    const show = next.length > shown.length ? [{ ...state, shown: next }] : []
    if (disks[rank].era !== log.era || disks[rank].text !== log.text) yield { ...state, disks: disks.with(rank, log) }
    if (log.era === group.era) {
      if (log.text !== group.text) yield append(log.era, group.text.slice(0, log.text.length + 1))
      if (mayShow(state, rank, next, fault)) yield* show
      continue
    }
    if (fault === 'opens the gate when it is excluded') yield* show
    if (fault === 'holds the transfer of the log back' && shown.length < tail.length) continue
    // A joiner logs its own view after the old messages.
    yield append(log.text === tail ? group.era : state.tailEra, tail)
  }
}

/** New changes, and power cuts of a majority, after which its best disk continues. */
function* events(state: State): Generator<State> {
  const { group, logs, disks } = state
  if (group.text.length < CHANGES) yield { ...state, group: { ...group, text: group.text + group.era } }
  for (const ranks of group.era < ERAS ? MAJORITIES : []) {
    const [founder] = ranks.toSorted(
      (a, b) => disks[b].era - disks[a].era || disks[b].text.length - disks[a].text.length,
    )
    const next = { era: group.era + 1, text: disks[founder].text }
    const left = logs.map((log, rank) => (ranks.includes(rank) ? disks[rank] : log))
    yield { ...state, group: next, tail: next.text, tailEra: disks[founder].era, logs: left.with(founder, next) }
  }
}

/** The first violation, or null. */
function explore(fault?: Fault): string | null {
  const empty = { era: 1, text: '' }
  const stack: State[] = [
    { group: empty, tail: '', tailEra: 1, logs: [empty, empty, empty], disks: [empty, empty, empty], shown: '' },
  ]
  const seen = new Set<string>()
  for (let state = stack.pop(); state !== undefined; state = stack.pop()) {
    if (!state.group.text.startsWith(state.shown)) return 'a change that was shown is undone'
    const steps = [...work(state, fault)]
    if (steps.length === 0 && state.shown !== state.group.text) return 'the gate never opens'
    for (const next of [...steps, ...events(state)]) {
      const { group, tail, logs, disks, shown } = next
      const servers = logs.map(({ era, text }, rank) => `${era}${text} ${disks[rank].era}${disks[rank].text}`)
      const key = `${group.era}${group.text} ${next.tailEra}${tail} ${shown} ${servers.sort()}`
      if (!seen.has(key)) stack.push(next)
      seen.add(key)
    }
  }
  return null
}

test('every change is shown in the end, and none is undone afterwards (R22, R23)', () => {
  expect(explore()).toBeNull()
})

test.each<Fault>([
  'shows a change on delivery',
  'counts its own disk alone',
  'shows the tail of a restart at once',
  'counts disks that lack the view',
  'opens the gate when it is excluded',
])('a member that %s shows a change that is undone', fault => {
  expect(explore(fault)).toBe('a change that was shown is undone')
})

test('a gate that holds the transfer of the log back never opens', () => {
  expect(explore('holds the transfer of the log back')).toBe('the gate never opens')
})
