import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { checkCalls } from '../../campaigns/workloads/calls/checkers.js'
import { ForkTracker } from '../../campaigns/workloads/calls/forks.js'

/** A history of replicas that begin in view 1 of the lineage `main`. */
function history(hasServers = false) {
  const trace = []
  const calls = new Map()
  let step = 0
  function replica(process: string, view = { lineage: 'main', id: 1, primary: true }) {
    const group = Object.assign(new EventEmitter(), { view })
    trace.push({ process, event: 'view', ...view })
    const tracker = new ForkTracker(group, trace, hasServers)
    return {
      quorum: (hasQuorum: boolean) => group.emit('quorum', hasQuorum),
      mislead: () => trace.push({ process, event: 'misled', lineage: group.view.lineage, view: group.view.id }),
      /** The member installs a view before its application gets the event. */
      install(lineage: string, id: number, primary = true) {
        group.view = { lineage, id, primary }
      },
      enter(lineage: string, id: number, primary = true) {
        this.install(lineage, id, primary)
        trace.push({ process, event: 'view', ...group.view })
        group.emit('view', group.view)
      },
      run(...requests: string[]) {
        for (const request of requests) {
          if (!calls.has(request)) calls.set(request, { request, caller: 'z', outcome: 'resolved', executions: [] })
          calls.get(request).executions.push(tracker.mark({ replica: process, step: step++, value: 'yes' }))
        }
      },
    }
  }
  const broken = () => [...new Set(checkCalls([...calls.values()]).map(({ checker }) => checker))]
  return { a: replica('a'), b: replica('b'), replica, broken }
}

/** A firewall misleads the replica, which continues in view 2 of the lineage `fork`. */
function splitOff(replica: ReturnType<typeof history>['a']) {
  replica.quorum(false)
  replica.mislead()
  replica.enter('fork', 2)
  replica.quorum(true)
}

test.each([
  ['before', ['call-order']],
  ['after', []],
])('another order %s the last loss of the quorum that precedes a fork breaks %j', (when, expected) => {
  const { a, b, broken } = history()
  a.run('p', 'q')
  b.quorum(false)
  b.quorum(true)
  if (when === 'before') b.run('q', 'p')
  b.quorum(false)
  if (when === 'after') b.run('q', 'p')
  b.enter('fork', 2, false)
  expect(broken()).toEqual(expected)
})

test("a fork's own quorum may be reported before the last requests of the common view", () => {
  const { a, b, broken } = history()
  a.run('p', 'q')
  b.quorum(false)
  b.install('fork', 2, false)
  b.quorum(true)
  b.run('q', 'p')
  b.enter('fork', 2, false)
  expect(broken()).toEqual([])
})

test.each([
  ['the misled side', 'fork'],
  ['the other side', 'main'],
])('after %s has won the merge, both sides must agree on the order', (_, winner) => {
  const { a, b, broken } = history()
  splitOff(b)
  a.enter('main', 2)
  // This refusal leads to no fork, although the next view of `b` may have another lineage.
  b.mislead()
  for (const each of [a, b]) each.enter(winner, 3)
  for (const each of [a, b]) each.run('p', 'q')
  expect(broken()).toEqual([])
  a.run('r', 's')
  b.run('s', 'r')
  expect(broken()).toEqual(['call-order'])
})

test('the order of the losing side before the merge is not held against a misled side that wins', () => {
  const { a, b, broken } = history()
  b.quorum(false)
  b.run('q', 'p')
  splitOff(b)
  a.enter('main', 2)
  a.quorum(false)
  a.run('p', 'q')
  for (const each of [b, a]) each.enter('fork', 3)
  expect(broken()).toEqual([])
})

test.each([
  ['a misled side', true],
  ['a side that is not primary', false],
])('a replica that starts on %s must agree with it on the order', (_, primary) => {
  const { b, replica, broken } = history()
  if (primary) b.mislead()
  for (const id of [2, 3]) b.enter('fork', id, primary)
  b.run('p', 'q')
  replica('c', { lineage: 'fork', id: 3, primary }).run('q', 'p')
  expect(broken()).toEqual(['call-order'])
})

test.each([
  ['before', []],
  ['in', ['call-order']],
])('with `servers`, another order %s the first view of a misled replica breaks %j', (when, expected) => {
  const { a, b, broken } = history(true)
  a.run('p', 'q')
  b.quorum(false)
  b.mislead()
  if (when === 'before') b.run('q', 'p')
  b.enter('fork', 2)
  if (when === 'in') b.run('q', 'p')
  expect(broken()).toEqual(expected)
})
