import { describe, expect, test } from 'vitest'
import { RelayNetwork } from '../../../src/protocol/relay/relay-network.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { FEATURES } from '../../../src/wire/features.js'
import { groupTagFor } from '../../../src/wire/group-name.js'
import { DATA, finishPacket, writeHeader } from '../../../src/wire/header.js'
import {
  ALL_CLIENTS,
  decodeHello,
  encodeHello,
  FROM_RELAY,
  GREETING,
  HELLO,
  legOf,
  memberTagOf,
  relabel,
  TO_RELAY,
  TRIAL,
} from '../../../src/wire/relayed.js'

const at = (address: string, port = 7475) => ({ address, port })
const incarnationOf = (name: string) => Buffer.from(name.padEnd(8)).toString('hex')
const tagOf = (name: string) => memberTagOf(incarnationOf(name))

/** The port of one member, in a view with the servers a and b. Each member's address is its name, unless it is given. */
class Port {
  nowMs = 0
  sent: { to: { address: string; port: number }; bytes: Uint8Array }[] = []
  received: { from: { address: string; port: number }; bytes: Uint8Array }[] = []
  refused: unknown[] = []
  drops: string[] = []
  timers: (() => void)[] = []
  readonly inner
  readonly network: RelayNetwork
  handler
  readonly #self: string

  constructor(self: string, names = ['a', 'b', 'p', 'q', 'r'], endpoints = {}) {
    this.#self = self
    const unicast = (to, bytes, offset, length) => this.sent.push({ to, bytes: bytes.slice(offset, offset + length) })
    this.inner = { endpoint: at(self), start: handler => (this.handler = handler), reach() {}, probe() {}, unicast }
    this.network = new RelayNetwork(this.inner, {
      group: 'g',
      clock: { now: () => this.nowMs },
      random: new SeededRandom(1),
      after: (_, fire) => this.timers.push(fire),
      admitRelayed: () => true,
      onDrop: cause => this.drops.push(cause),
    })
    this.network.start({
      datagram: (bytes, from) => this.received.push({ from, bytes }),
      refused: endpoint => this.refused.push(endpoint),
    })
    this.install(names, endpoints)
  }

  install(names: string[], endpoints = {}, features = FEATURES): void {
    const members = names.map(name => ({
      name,
      incarnation: incarnationOf(name),
      endpoint: endpoints[name] ?? at(name),
      voter: name <= 'b',
      role: name > 'b' ? 'non-voter' : undefined,
    }))
    const roster = { view: { members, features, packetBytes: 1_400 }, rank: names.indexOf(this.#self) }
    this.network.reach(
      names.map(name => endpoints[name] ?? at(name)),
      1_400,
      true,
      roster,
    )
    this.sent = []
  }

  /** Returns what the port has sent because of the datagram. */
  take(from, bytes: Uint8Array) {
    this.handler.datagram(bytes, typeof from === 'string' ? at(from) : from, false)
    return this.sent.splice(0)
  }

  /** Returns the addresses to which the port has relayed the datagram. */
  relays(from, bytes: Uint8Array): string[] {
    return this.take(from, bytes).flatMap(({ to, bytes }) => (legOf(bytes, 0) === FROM_RELAY ? to.address : []))
  }

  /** Lets a client show that it is at that place. */
  greet(name: string, place): void {
    const hello = { kind: GREETING, from: tagOf(name), to: tagOf(this.#self) }
    const [answer] = this.take(place, encodeHello({ ...hello, nonce: 1, echo: 0 }))
    if (answer) this.take(place, encodeHello({ ...hello, nonce: 0, echo: decodeHello(answer.bytes)!.nonce }))
  }
}

function packet(leg?: number, tag = 0, length = 40): Uint8Array {
  const bytes = new Uint8Array(length)
  writeHeader(bytes, 0, DATA, groupTagFor('g'), 1, 0, 0, 0, 0, 0, 0)
  finishPacket(bytes, 0, length)
  if (leg !== undefined) relabel(bytes, leg, tag)
  return bytes
}

describe('a server', () => {
  test('relays from a client to another one, or to all others', () => {
    expect(new Port('a').relays('p', packet(TO_RELAY, tagOf('q')))).toEqual(['q'])
    expect(new Port('a').relays('p', packet(TO_RELAY, ALL_CLIENTS))).toEqual(['q', 'r'])
  })

  test.each([
    ['for an outsider', 'a', 'x', TO_RELAY, 'q'],
    ['to an outsider', 'a', 'p', TO_RELAY, 'x'],
    ['for a server', 'a', 'b', TO_RELAY, 'q'],
    ['to a server', 'a', 'p', TO_RELAY, 'b'],
    ['back to the sender', 'a', 'p', TO_RELAY, 'p'],
    ['a second time', 'a', 'b', FROM_RELAY, 'p'],
    ['if it is a client', 'r', 'p', TO_RELAY, 'q'],
  ])('relays nothing %s, and counts the packet', (_, self, from, leg, to) => {
    const port = new Port(self)
    expect([port.relays(from, packet(leg, tagOf(to))), port.received]).toEqual([[], []])
    expect(port.drops).toHaveLength(1)
  })

  test('relays nothing for a former member, or without a view', () => {
    const port = new Port('a')
    port.install(['a', 'b', 'q', 'r'])
    expect(port.relays('p', packet(TO_RELAY, ALL_CLIENTS))).toEqual([])
    port.network.reach([])
    expect(port.relays('q', packet(TO_RELAY, ALL_CLIENTS))).toEqual([])
  })

  test('relays no truncated or oversized packet', () => {
    const port = new Port('a')
    for (let length = 0; length < 40; length++)
      expect(port.relays('p', packet(TO_RELAY, ALL_CLIENTS).subarray(0, length))).toEqual([])
    expect(port.relays('p', packet(TO_RELAY, ALL_CLIENTS, 1_401))).toEqual([])
  })

  test('holds packets back while its link is busy, in their order, and for half a second at most', () => {
    const port = new Port('a')
    port.inner.isSendQueueLong = true
    for (const to of 'qrq') {
      expect(port.relays('p', packet(TO_RELAY, tagOf(to)))).toEqual([])
      port.nowMs += 300
    }
    port.inner.isSendQueueLong = false
    port.timers.shift()!()
    expect([port.sent.map(({ to }) => to.address), port.drops, port.timers]).toEqual([['q', 'r'], ['relay'], []])
  })

  test("keeps the system's send queue short while it relays data", () => {
    const port = new Port('a')
    let calls = 0
    port.inner.watchSendQueue = () => calls++
    port.relays('p', packet(TO_RELAY, tagOf('q')))
    expect(calls).toBe(1)
  })

  test('reads its socket first if its processor is the limit', () => {
    const port = new Port('a')
    port.inner.hasBacklog = true
    for (const to of 'qrq') expect(port.relays('p', packet(TO_RELAY, tagOf(to)))).toEqual([])
    const { unicast } = port.inner
    port.inner.unicast = (...datagram) => {
      port.nowMs += 6
      unicast(...datagram)
    }
    port.timers.shift()!()
    expect(port.sent).toHaveLength(2)
    port.timers.shift()!()
    expect([port.sent.map(({ to }) => to.address), port.timers]).toEqual([['q', 'r', 'q'], []])
  })

  test('answers a stranger with no more than it got, and relays nothing to it', () => {
    const [port, random] = [new Port('a'), new SeededRandom(2)]
    for (let i = 0; i < 2_000; i++) {
      port.nowMs += random.below(100)
      const [from, to] = [tagOf(random.pick([...'bpqx'])), tagOf(random.pick([...'aq']))]
      const hello = encodeHello({ kind: random.pick([GREETING, TRIAL, 9]), from, to, nonce: random.below(2), echo: i })
      const parts = [hello, packet(TO_RELAY, to), packet(FROM_RELAY, from), packet(HELLO, to), packet()]
      const bytes = Buffer.concat([random.pick(parts), random.pick(parts)])
      if (random.chance(0.3)) bytes[random.below(bytes.length)] = random.below(256)
      const datagram = bytes.subarray(0, random.chance(0.2) ? random.below(bytes.length) : undefined)
      const sent = port.take('x', datagram)
      expect(sent.filter(({ to }) => to.address !== 'x')).toEqual([])
      expect(sent.reduce((sum, { bytes }) => sum + bytes.length, 0)).toBeLessThanOrEqual(datagram.length)
    }
    expect(port.relays('p', packet(TO_RELAY, ALL_CLIENTS))).toEqual(['q', 'r'])
  })
})

describe('the place of a client', () => {
  test('changes only once the old one is silent, and the engine never sees that', () => {
    const port = new Port('a')
    port.greet('q', at('q'))
    port.greet('q', at('gateway'))
    expect(port.relays('p', packet(TO_RELAY, tagOf('q')))).toEqual(['q'])
    port.nowMs += 250
    port.greet('q', at('gateway'))
    expect(port.relays('p', packet(TO_RELAY, tagOf('q')))).toEqual(['gateway'])
    port.take('gateway', packet())
    expect(port.received.map(({ from }) => from)).toEqual([at('q')])
  })

  test('is kept apart for two containers at 172.17.0.2', () => {
    const [bridge, masqueraded] = [at('172.17.0.2'), at('a', 61_000)]
    // p runs on the host of a, which has admitted it. Now b is the coordinator, and q starts on its host.
    const port = new Port('b', ['b', 'p'], { p: bridge })
    port.take(bridge, packet())
    port.greet('p', masqueraded)
    port.take(bridge, packet())
    const alias = port.received.at(-1)!.from
    expect(alias).not.toEqual(bridge)
    port.network.unicast(alias, packet(), 0, 40)
    expect(port.sent.map(({ to }) => to)).toEqual([bridge])

    port.install(['b', 'p', 'q'], { p: bridge, q: alias })
    expect(port.relays(bridge, packet(TO_RELAY, tagOf('p')))).toEqual(['a'])
    expect(port.relays(masqueraded, packet(TO_RELAY, tagOf('q')))).toEqual(['172.17.0.2'])
  })

  test('still serves once it has left the view, so that it learns the decision', () => {
    const port = new Port('a')
    port.greet('q', at('gateway'))
    port.install(['a', 'b', 'p'])
    port.network.unicast(at('q'), packet(), 0, 40)
    expect(port.sent.map(({ to }) => to)).toEqual([at('gateway')])
  })

  test('is not blamed for a refusal at the place that it has left', () => {
    const port = new Port('a')
    port.greet('q', at('gateway'))
    port.handler.refused(at('q'))
    expect(port.refused).toEqual([])
  })

  test('counts as closed only if a trial has reached it', () => {
    const port = new Port('a')
    const trials: Uint8Array[] = []
    port.inner.trialProbe = (_, bytes) => trials.push(bytes) > 0
    port.greet('q', at('q'))
    port.handler.refused(at('q'))
    expect(port.refused).toEqual([])
    const echo = decodeHello(trials[0])!.nonce
    port.take('q', encodeHello({ kind: GREETING, from: tagOf('q'), to: tagOf('a'), nonce: 0, echo }))
    port.handler.refused(at('q'))
    expect(port.refused).toEqual([at('q')])
  })
})

test('a client gets a relayed packet as it was sent, and only from a server', () => {
  const port = new Port('p')
  port.take('r', packet(FROM_RELAY, tagOf('q')))
  port.take('a', packet(FROM_RELAY, tagOf('b')))
  port.take('a', packet(FROM_RELAY, tagOf('q')))
  expect(port.received).toEqual([{ from: at('q'), bytes: packet() }])
})
