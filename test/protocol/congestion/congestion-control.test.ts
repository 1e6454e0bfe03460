import { expect, test } from 'vitest'
import { BulkStreams } from '../../../src/protocol/congestion/bulk-streams.js'
import { CongestionControl } from '../../../src/protocol/congestion/congestion-control.js'
import { Path } from '../../../src/protocol/congestion/path.js'

test.each([8, 12, 17, 46])('a window of %i packets requests a report before repairs and data fill it', size => {
  const packets = { last: 0, packedBytes: 0, bytesUpTo: (seq: number) => 100 * seq }
  const stream = { receivers: 1, streams: new BulkStreams(), stream: 1, isCrashTolerant: true }
  const sizes = { packetBytes: 1_000, bufferBytes: 1e6, bytesMax: 1e6 }
  const control = new CongestionControl({ path: new Path(1_000 * size, 1_000), packets, ...stream, ...sizes })
  control.onRepairSent(1_000 * size)
  control.beginTurn(0, true)
  let requests = 0
  while (!control.awaitsReports) {
    if (control.onPacketClosed(100)) requests++
    packets.packedBytes = packets.bytesUpTo(++packets.last)
  }
  expect(requests).toBeGreaterThan(0)
})
