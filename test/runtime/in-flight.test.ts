import { describe, expect, test } from 'vitest'
import { type DeliveredEvent, Delivery } from '../../src/base/delivery.js'
import { NOT_REUSED } from '../../src/base/slab.js'
import type { Member, Order, View, ViewEvent } from '../../src/base/types.js'
import { SAFE_CLASS } from '../../src/protocol/engine/engine.js'
import { InFlight } from '../../src/runtime/in-flight.js'
import type { PendingSend, Sent } from '../../src/runtime/send-queue.js'
import { viewOf } from '../protocol/membership/views.js'

const self: Member = { name: 'a', incarnation: 'me', endpoint: { address: '10.0.0.1', port: 1 }, voter: true }
const SAFE_TOTAL = 2 + SAFE_CLASS

/** A send, and its outcome. */
function send(messageClass: number): { readonly waiting: PendingSend; fate: string } {
  const sending = {
    fate: 'waits',
    waiting: {
      data: new Uint8Array(0),
      class: messageClass,
      resolve: ({ lineage, view }: Sent) => {
        sending.fate = `sent in ${lineage} ${view}`
      },
      reject: ({ code }: { code: string }) => {
        sending.fate = code
      },
    },
  }
  return sending
}

const taken = (view: number, takenUpTo: number, lineage = 'x') => ({ lineage, view, takenUpTo, stable: 0 })

function view(id: number, lineage = 'x', stayed: Member[] = [self]): DeliveredEvent {
  const view: View = { id, lineage, members: [self], primary: true }
  return {
    type: 'view',
    view,
    agreed: viewOf(id),
    gone: [],
    change: { joined: [], left: [], departures: [], promoted: [], isFounder: false, stayed },
  }
}

/** Delivers a message of this member in packet `seq`. */
function own(id: number, seq: number, order: Order = 'total', safe = true): DeliveredEvent {
  const delivery = new Delivery({
    type: 'messages',
    from: self,
    view: { id, tokenBase: 0 },
    order,
    safe,
    index: 1,
    rank: 0,
    first: seq,
    slab: NOT_REUSED,
  })
  delivery.add(seq, 0, 4, 1)
  return delivery
}

function member() {
  const unconfirmed = new InFlight()
  const settle = (...batch: DeliveredEvent[]) => unconfirmed.settle(batch, 'me')
  const take = (messageClass: number, view: number, seq: number, lineage?: string) => {
    const sending = send(messageClass)
    unconfirmed.add(sending.waiting, taken(view, seq, lineage))
    return sending
  }
  return { unconfirmed, settle, take }
}

describe('a plain send', () => {
  test('resolves once its message is accepted', () => {
    expect(member().take(0, 1, 5).fate).toBe('sent in x 1')
  })
})

describe('a safe send', () => {
  test('resolves once this member has delivered its last packet as safe, not an earlier one', () => {
    const { settle, take } = member()
    settle(view(1))
    const sending = take(SAFE_TOTAL, 1, 5)
    settle(own(1, 4), own(1, 6, 'fifo'), own(1, 6, 'total', false))
    expect(sending.fate).toBe('waits')
    settle(own(1, 5))
    expect(sending.fate).toBe('sent in x 1')
  })

  test('gets the index of its delivery, unless the next delivery has more of its packet', () => {
    const { unconfirmed, settle } = member()
    const indexes: (number | undefined)[] = []
    const waiting: PendingSend = { ...send(SAFE_TOTAL).waiting, resolve: (_, index) => void indexes.push(index) }
    settle(view(1))
    for (const seq of [5, 6]) unconfirmed.add(waiting, taken(1, seq))
    settle(own(1, 5), own(1, 6), own(1, 6))
    expect(indexes).toEqual([1, undefined])
  })

  test('resolves though its message was delivered before the send is registered', () => {
    const { settle, take } = member()
    settle(view(1))
    settle(own(1, 5))
    expect(take(SAFE_TOTAL, 1, 5).fate).toBe('sent in x 1')
    expect(take(SAFE_TOTAL, 1, 6).fate).toBe('waits')
  })

  test('resolves though the delivery of another channel came later and ended in an earlier packet', () => {
    const { settle, take } = member()
    settle(view(1))
    settle(own(1, 5, 'fifo'), own(1, 4, 'fifo'))
    expect(take(SAFE_CLASS, 1, 5).fate).toBe('sent in x 1')
  })

  test('resolves though its view was closed before the send is registered', () => {
    const { settle, take } = member()
    settle(view(1))
    settle(own(1, 5), view(2))
    expect(take(SAFE_TOTAL, 1, 5).fate).toBe('sent in x 1')
  })

  test('in the next view does not resolve with deliveries of the last one, whose packet numbers are higher', () => {
    // 1. The engine installs view 2. 2. It accepts a message. 3. The application receives the end of view 1, and then view 2.
    const { settle, take } = member()
    settle(view(1))
    const sending = take(SAFE_TOTAL, 2, 5)
    settle(own(1, 9), view(2))
    expect(sending.fate).toBe('waits')
    settle(own(2, 5))
    expect(sending.fate).toBe('sent in x 2')
  })

  test.each(['x', 'y'])('resolves when this member enters the next view, in lineage %s', lineage => {
    const { settle, take } = member()
    settle(view(1))
    const sending = take(SAFE_TOTAL, 1, 5)
    settle(view(2, lineage, []))
    expect(sending.fate).toBe('sent in x 1')
  })

  test('does not resolve by the views that this member had before it lost one', () => {
    const { unconfirmed, settle, take } = member()
    settle(view(1), view(2, 'y'), view(9, 'y'))
    unconfirmed.onViewLost({ lineage: 'y', upTo: 4, isKnown: false, isCausalKnown: true })
    expect(take(SAFE_TOTAL, 3, 5).fate).toBe('waits')
  })

  test('resolves though survivors have closed its view, and begun a lineage, before the send is registered', () => {
    const { settle, take } = member()
    settle(view(1))
    settle(own(1, 5), view(2, 'y'), view(3, 'y'))
    expect(take(SAFE_TOTAL, 1, 5).fate).toBe('sent in x 1')
  })

  test('does not resolve with deliveries of another lineage’s view that has the same number', () => {
    const { settle, take } = member()
    settle(view(3))
    settle(own(3, 9), view(3, 'y', []))
    expect(take(SAFE_TOTAL, 3, 5, 'y').fate).toBe('waits')
  })
})

describe('a delivery inspects few sends', () => {
  /** Number of entries that are compared with the view while `act` runs. */
  const inspectedIn = (view: DeliveredEvent, act: () => void) => {
    let inspected = 0
    const get = () => {
      inspected++
      return 'x'
    }
    Object.defineProperty((view as ViewEvent).view, 'lineage', { get, configurable: true })
    act()
    return inspected
  }

  test('after many plain sends', () => {
    const { settle, take } = member()
    const first = view(1)
    settle(first)
    for (let seq = 1; seq <= 10_000; seq++) take(0, 1, seq)
    const sending = take(SAFE_TOTAL, 1, 10_001)
    expect(inspectedIn(first, () => settle(own(1, 10_001)))).toBeLessThan(4)
    expect(sending.fate).toBe('sent in x 1')
  })

  test.each([1, 100, 10_000])('with %i safe sends in flight', { tags: 'slow' }, count => {
    const { settle, take } = member()
    const first = view(1)
    settle(first)
    const sendings = Array.from({ length: count }, (_, i) => take(SAFE_TOTAL, 1, i + 1))
    const inspected = sendings.map((sending, i) => {
      const inspected = inspectedIn(first, () => settle(own(1, i + 1)))
      expect(sending.fate).toBe('sent in x 1')
      return inspected
    })
    expect(Math.max(...inspected)).toBeLessThan(4)
    expect(sendings.every(({ fate }) => fate === 'sent in x 1')).toBe(true)
  })

  test('and reaches a send that stood behind one of an ended lineage', () => {
    const { unconfirmed, settle, take } = member()
    settle(view(1))
    const old = take(SAFE_TOTAL, 1, 5)
    const other = take(SAFE_TOTAL, 7, 3, 'y')
    unconfirmed.onViewLost({ lineage: 'x', upTo: 4, isKnown: false, isCausalKnown: true })
    settle(view(7, 'y', []), own(7, 3))
    expect([old.fate, other.fate]).toEqual(['ERR_TUTTI_FATE_UNKNOWN', 'sent in y 7'])
  })
})

describe('an excluded member', () => {
  const outcomeOf = (messageClass: number, seq: number, isKnown: boolean, isCausalKnown = true) => {
    const { unconfirmed, take } = member()
    const sending = take(messageClass, 1, seq)
    const lost = unconfirmed.onViewLost({ lineage: 'x', upTo: 5, isKnown, isCausalKnown })
    return [sending.fate, ...lost.map(({ error }) => error.code)]
  }

  test('learns that its messages within the cut were sent, and that the others were not', () => {
    expect(outcomeOf(SAFE_TOTAL, 5, true)).toEqual(['sent in x 1'])
    expect(outcomeOf(SAFE_TOTAL, 6, true)).toEqual(['ERR_TUTTI_EXCLUDED'])
    expect(outcomeOf(2, 5, true)).toEqual(['sent in x 1'])
    expect(outcomeOf(2, 6, true)).toEqual(['sent in x 1', 'ERR_TUTTI_EXCLUDED'])
  })

  test('cannot know the fate of causal messages within the cut that may depend on packets beyond it', () => {
    expect(outcomeOf(1 + SAFE_CLASS, 5, true, false)).toEqual(['ERR_TUTTI_FATE_UNKNOWN'])
    expect(outcomeOf(1, 5, true, false)).toEqual(['sent in x 1', 'ERR_TUTTI_FATE_UNKNOWN'])
  })

  test('cannot know the fate of safe messages without a decision, even if all members have them', () => {
    expect(outcomeOf(SAFE_TOTAL, 5, false)).toEqual(['ERR_TUTTI_FATE_UNKNOWN'])
    expect(outcomeOf(SAFE_TOTAL, 6, false)).toEqual(['ERR_TUTTI_FATE_UNKNOWN'])
    expect(outcomeOf(2, 5, false)).toEqual(['sent in x 1'])
    expect(outcomeOf(2, 6, false)).toEqual(['sent in x 1', 'ERR_TUTTI_FATE_UNKNOWN'])
  })
})

test('a member that closes settles every send', () => {
  const { unconfirmed, take } = member()
  const safe = take(SAFE_TOTAL, 1, 5)
  const plain = take(2, 1, 6)
  unconfirmed.abandon()
  expect([safe.fate, plain.fate]).toEqual(['ERR_TUTTI_FATE_UNKNOWN', 'sent in x 1'])
})
