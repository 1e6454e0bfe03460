// @module-tag slow

import { describe, expect, it, onTestFinished } from 'vitest'
import { whyNoShapedLinks } from '../../../bench/harness/namespaces/availability.js'
import { Lan } from '../../../bench/harness/namespaces/lan.js'

const GROUP = '239.1.1.1'
const PACKETS = 200

function twoHosts(): Lan {
  const lan = Lan.of(2)
  onTestFinished(() => lan.remove())
  return lan
}

/** Sends packets of 1,000 bytes from the first host, as fast as it can. */
function send(lan: Lan, address: string): void {
  const script = `const socket = dgram.createSocket("udp4"); let left = ${PACKETS}
    const next = () => left-- > 0 ? socket.send(Buffer.alloc(1000), 9, "${address}", next) : socket.close(); next()`
  lan.hosts[0].sh(`${process.execPath} -e '${script}'`)
}

/** Packets that the queues of the second port have dropped. */
const overflowed = (lan: Lan): number => JSON.parse(lan.switch.sh('tc -s -j qdisc show dev q-p2 root'))[0].drops

describe.skipIf(whyNoShapedLinks() !== undefined)('a switch between network namespaces (root only)', () => {
  it('drops what does not fit into the queue of a slow port', () => {
    const lan = twoHosts()
    lan.shape(lan.hosts[1], { bitsPerSecond: 10_000, queueBytes: 10_000 })
    send(lan, GROUP)
    expect(overflowed(lan)).toBeGreaterThan(PACKETS / 2)
  })

  it('keeps slow multicast in a queue of its own', () => {
    const lan = twoHosts()
    lan.shape(lan.hosts[1], { bitsPerSecond: 1e9, multicastBitsPerSecond: 10_000, queueBytes: 300_000 })
    send(lan, lan.address(1))
    send(lan, lan.address(1))
    expect(overflowed(lan)).toBe(0)
    send(lan, GROUP)
    send(lan, GROUP)
    expect(overflowed(lan)).toBeGreaterThan(0)
  })

  it.each([
    ['at random', { share: 0.5 }],
    ['in bursts', { share: 0.5, burstPackets: 10 }],
    ['of multicast alone', { share: 0, multicastShare: 0.5 }],
  ])('loses packets %s', (_, loss) => {
    const lan = twoHosts()
    lan.lose(loss)
    send(lan, GROUP)
    expect(lan.dropped.packets).toBeGreaterThan(PACKETS / 4)
    expect(lan.dropped.packets).toBeLessThan((3 * PACKETS) / 4)
  })
})
