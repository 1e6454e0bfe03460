import { expect, test } from 'vitest'
import { HostGuard } from '../../src/node/network/host-guard.js'
import { SplitAlarm } from '../../src/node/network/split-alarm.js'
import { encodeControl } from '../../src/wire/control-codec.js'
import { groupTagFor } from '../../src/wire/group-name.js'
import { NO_RANK } from '../../src/wire/header.js'
import { CONTROL_BYTES_MAX } from '../../src/wire/limits.js'
import { KNOCK_NONCE } from '../../src/wire/other-hosts.js'

const FRAME = { groupTag: groupTagFor('shop'), viewTag: 0, rank: NO_RANK, packetBytes: CONTROL_BYTES_MAX }
const [ANSWER] = encodeControl({ surveyed: { nonce: KNOCK_NONCE } } as never, FRAME)

function guarded() {
  const warnings: string[] = []
  const alarm = new SplitAlarm(problem => warnings.push(problem))
  const guard = new HostGuard({ group: 'shop', interface: undefined, hasPeers: false, isSecretUnset: false, alarm })
  return { warnings, alarm, answerFrom: (port: number) => guard.onNeighbour(ANSWER, { address: '10.0.0.1', port }) }
}

test('a joiner is rejected only when a process of its host has answered a second knock', () => {
  const { alarm, answerFrom } = guarded()
  answerFrom(4001)
  answerFrom(4002)
  expect(alarm.rejection.aborted).toBe(false)
  answerFrom(4001)
  expect(alarm.rejection.reason).toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})

test('a member warns at the first answer', () => {
  const { warnings, alarm, answerFrom } = guarded()
  alarm.onJoined()
  answerFrom(4001)
  expect(warnings).toEqual([expect.stringContaining('another process of this host')])
})
