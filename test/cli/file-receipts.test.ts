import type { DepartureReason, Member, StreamReceiver } from 'tutti'
import { expect, test } from 'vitest'
import { ATTEMPTS_MAX, Receipts } from '../../src/cli/files/receipts.js'
import { SENDER } from '../../src/cli/files/roles.js'

const memberOf = (name: string, life = 1): Member => ({
  name,
  incarnation: `${name}${life}`,
  endpoint: { address: '127.0.0.1', port: 1 },
  voter: true,
})
const [bob, carol, carolAgain] = [memberOf('bob'), memberOf('carol'), memberOf('carol', 2)]
const answer = (member: Member, state: StreamReceiver['state'] = 'done'): StreamReceiver => ({
  member,
  state,
  bytesRead: 0,
})
const departure = (member: Member, reason: DepartureReason) => [{ member, reason }]

/** The files are a and b, and the timeout is one second. */
function receiptsOf(...members: Member[]): Receipts {
  const receipts = new Receipts(['a', 'b'], 1_000)
  receipts.onView([...members, { ...memberOf('alice'), meta: SENDER }], [])
  return receipts
}

/** Lets the members confirm every file that is due, and returns these files. */
function drain(receipts: Receipts, ...members: Member[]): string[] {
  const sent: string[] = []
  for (let file = receipts.next; file !== undefined; file = receipts.next) {
    sent.push(file)
    const skip = receipts.skippers(file)
    receipts.onSent(
      file,
      members.filter(({ incarnation }) => !skip.includes(incarnation)).map(member => answer(member)),
    )
  }
  return sent
}

/** Carol has confirmed a, and is then excluded. */
function withoutCarol(): Receipts {
  const receipts = receiptsOf(bob, carol)
  receipts.onSent('a', [answer(bob), answer(carol)])
  receipts.onView([bob], departure(carol, 'excluded'))
  receipts.onSent('b', [answer(bob), answer(carol, 'left')])
  return receipts
}

test('each file is sent once if nothing fails', () => {
  const receipts = receiptsOf(bob, carol)
  expect(drain(receipts, bob, carol)).toEqual(['a', 'b'])
  expect([receipts.awaited, receipts.missed(2), receipts.missed(3)]).toEqual([[], [], ['a', 'b']])
})

test('a late receiver gets the earlier files last, and the others skip them', () => {
  const receipts = receiptsOf(bob)
  receipts.onView([bob, carol], [])
  receipts.onSent('a', [answer(bob)])
  expect([receipts.skippers('a'), receipts.missed(1)]).toEqual([['bob1'], ['a', 'b']])
  expect([drain(receipts, bob, carol), receipts.missed(1)]).toEqual([['b', 'a'], []])
})

test('a file that nobody has got is repeated before the next one', () => {
  const receipts = receiptsOf(bob)
  receipts.onView([], [])
  receipts.onSent('a', [answer(bob, 'reading')])
  expect([receipts.next, receipts.awaited]).toEqual([undefined, ['bob']])
  receipts.onView([bob], [])
  expect(drain(receipts, bob)).toEqual(['a', 'b'])
})

test.each([
  ['returns from an exclusion gets what it lacks', ['carol1', 'carol2'], ['b']],
  ['was restarted gets every file', ['carol2'], ['a', 'b']],
])('a receiver that %s', (_, incarnations, files) => {
  const receipts = withoutCarol()
  expect(receipts.onView([bob, carolAgain], [])).toEqual([carolAgain])
  expect([receipts.next, receipts.awaited]).toEqual([undefined, ['carol']])
  receipts.onIdentified(carolAgain, incarnations)
  expect([drain(receipts, bob, carolAgain), receipts.missed(2)]).toEqual([files, []])
})

test('a missing receiver is awaited until the timeout, and then named', () => {
  const receipts = withoutCarol()
  receipts.onTimePassed(999)
  expect(receipts.awaited).toEqual(['carol'])
  receipts.onTimePassed(1)
  expect([receipts.awaited, receipts.missed(1)]).toEqual([[], ['b']])
  expect(receipts.shortfalls).toEqual([{ receiver: 'carol', files: ['b'], reason: 'it has been out of reach for 1 s' }])
})

test.each([
  ['leaves gracefully', (receipts: Receipts) => receipts.onView([bob], departure(carol, 'graceful'))],
  ['says goodbye', (receipts: Receipts) => receipts.quit(carol)],
])('a receiver that %s is named at once', (_, leave) => {
  const receipts = receiptsOf(bob, carol)
  leave(receipts)
  expect([drain(receipts, bob), receipts.awaited]).toEqual([['a', 'b'], []])
  expect(receipts.shortfalls).toEqual([{ receiver: 'carol', files: ['a', 'b'], reason: 'it has left' }])
})

test('a receiver that has every file may vanish', () => {
  const receipts = receiptsOf(bob, carol)
  drain(receipts, bob, carol)
  receipts.onView([bob], departure(carol, 'excluded'))
  expect([receipts.awaited, receipts.missed(2)]).toEqual([[], []])
})

test('neither a refused file nor an unreadable one is sent again', () => {
  const receipts = receiptsOf(bob)
  receipts.onSent('a', [{ ...answer(bob, 'failed'), reason: 'ENOSPC' }])
  receipts.onUnreadable('b')
  expect([receipts.next, receipts.missed(1)]).toEqual([undefined, ['a', 'b']])
  expect(receipts.shortfalls.map(({ reason }) => reason)).toEqual(['ENOSPC', 'the sender could not read it'])
})

test('a dropped receiver gets no more files until it is restarted', () => {
  const receipts = receiptsOf(bob, carol)
  receipts.onDropped(carol, 'it hangs')
  expect([drain(receipts, bob, carol), receipts.awaited]).toEqual([['a', 'b'], []])
  expect(receipts.shortfalls).toEqual([{ receiver: 'carol', files: ['a', 'b'], reason: 'it hangs' }])
  receipts.onView([bob, carolAgain], [])
  receipts.onIdentified(carolAgain, [])
  expect([drain(receipts, bob, carolAgain), receipts.missed(2)]).toEqual([['a', 'b'], []])
})

test('a receiver that does not say who it is gets every file after the timeout', () => {
  const receipts = withoutCarol()
  receipts.onView([bob, carolAgain], [])
  receipts.onTimePassed(999)
  expect(receipts.next).toBeUndefined()
  receipts.onTimePassed(1)
  expect(drain(receipts, bob, carolAgain)).toEqual(['a', 'b'])
})

test('the work for a late receiver grows in proportion to the number of files', () => {
  const looksFor = (length: number): number => {
    let looks = 0
    const counting = {
      ...bob,
      get incarnation() {
        looks++
        return bob.incarnation
      },
    }
    const receipts = new Receipts(
      Array.from({ length }, (_, i) => String(i)),
      1_000,
    )
    for (const members of [[counting], [counting, carol]]) {
      receipts.onView(members, [])
      expect(drain(receipts, ...members)).toHaveLength(length)
    }
    return looks
  }
  expect(looksFor(2_000)).toBeLessThan(11 * looksFor(200))
})

test('a witness and a passing tool need no files', () => {
  const [witness, tool] = [memberOf('witness'), { ...memberOf('tool'), voter: false }]
  const receipts = receiptsOf(bob, tool)
  receipts.onSent('a', [answer(bob)])
  receipts.onView([bob, witness], departure(tool, 'graceful'))
  receipts.onSent('b', [answer(bob), answer(witness, 'discarded')])
  expect([receipts.next, receipts.awaited, receipts.missed(1), receipts.missed(2)]).toEqual([
    undefined,
    [],
    [],
    ['a', 'b'],
  ])
})

test('a receiver that crashes in each attempt does not keep the sender for ever', () => {
  const receipts = receiptsOf(bob)
  drain(receipts, bob)
  let attempts = 2
  for (let life = 1; life < 100; life++) {
    const member = memberOf('carol', life)
    receipts.onView([bob, member], [])
    receipts.onIdentified(member, [])
    if (receipts.next === undefined) break
    receipts.onSent(receipts.next, [answer(member, 'left')])
    attempts++
  }
  expect([attempts, receipts.awaited]).toEqual([2 * ATTEMPTS_MAX, []])
  expect(receipts.shortfalls).toMatchObject([
    { files: ['a', 'b'], reason: 'the sender has given up after 10 attempts' },
  ])
})
