// @module-tag slow

import { setTimeout as delay } from 'node:timers/promises'
import { expect, onTestFinished, test } from 'vitest'
import { whyNoWire } from '../../../bench/harness/namespaces/availability.js'
import { ServedGroup } from '../field/served-group.js'
import type { Host } from '../lab/host.js'
import { Lab } from '../lab/lab.js'

const SENDERS = 8
const BITS_PER_SECOND = 1e7
const PERIODS = 3
const PERIOD_MS = 4_000
/**
 * A heartbeat and its answer may each wait this long, and still renew a lease. The test does not watch the leases
 * themselves, because a busy machine ends them too.
 */
const QUEUE_MS_MAX = 200

/** How long a packet now waits for the link of the host. */
const queueMsOf = (host: Host): number =>
  (8_000 * JSON.parse(host.sh('tc -s -j qdisc show dev eth0'))[0].backlog) / BITS_PER_SECOND

test.runIf(whyNoWire() === undefined)('relayed bulk senders do not starve the heartbeats of slow servers', async () => {
  const lab = new Lab()
  onTestFinished(() => lab.remove())
  const lan = lab.lan(3 + SENDERS)
  const [serverHosts, clientHosts] = [lan.hosts.slice(0, 3), lan.hosts.slice(3)]
  for (const host of serverHosts) lan.throttle(host, BITS_PER_SECOND)
  lan.block(clientHosts.flatMap(from => clientHosts.map(to => [from, to] as const)))
  const group = new ServedGroup(lab, lan)
  await group.startServers({ failureTimeoutMs: 3_000 })
  await group.startClients(clientHosts)

  for (const client of group.clients) client.command({ op: 'flood', ms: 60_000 })
  let before: Record<string, number> = {}
  for (let period = 0; period < PERIODS; period++) {
    for (const endMs = performance.now() + PERIOD_MS; performance.now() < endMs; await delay(500))
      expect(Math.max(...serverHosts.map(queueMsOf))).toBeLessThan(QUEUE_MS_MAX)
    const { received } = await group.clients[0].stats()
    for (const { name } of group.clients) expect(received[name], name).toBeGreaterThan(before[name] ?? 0)
    before = received
  }
  lab.expectNoExclusion(group.members)
})
