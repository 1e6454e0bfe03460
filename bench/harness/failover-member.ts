import type { Group } from 'tutti'
import { joinOthers } from './joining.js'
import type { FailoverReport, FailoverSettings } from './settings.js'

/** Time between two messages of a member. */
const PERIOD_MS = 2
const PAYLOAD = new Uint8Array(100).fill(1)

/** A clock that all processes of a machine share. */
const nowMs = () => Number(process.hrtime.bigint()) / 1e6

/**
 * A member process of the failover benchmark. It joins on command, sends at a constant rate, and reports each new view
 * and the longest time between two deliveries.
 */
async function main({ group: groupName, ...options }: FailoverSettings): Promise<void> {
  process.on('disconnect', () => process.exit())
  let deliveredAtMs = 0
  let gapMs = 0
  const report = (message: FailoverReport) => process.send!(message)
  const begin = async () => {
    const group = await joinOthers(groupName, options)
    group.on('view', ({ id, members }) => {
      const names = members.map(({ name }) => name)
      report({ kind: 'view', atMs: nowMs(), id, names, areAllVoters: members.every(({ voter }) => voter) })
    })
    group.on('message', ({ data }) => {
      if (data[0] !== PAYLOAD[0]) throw new Error('a message arrived with other bytes than were sent')
      const atMs = nowMs()
      if (deliveredAtMs > 0) gapMs = Math.max(gapMs, atMs - deliveredAtMs)
      deliveredAtMs = atMs
    })
    group.on('excluded', () => report({ kind: 'excluded' }))
    keepSending(group)
  }
  process.on('message', command => {
    if (command === 'join') void begin()
    else {
      // Includes the time since the last delivery, although that gap has not ended yet.
      const ms = deliveredAtMs === 0 ? 0 : Math.max(gapMs, nowMs() - deliveredAtMs)
      gapMs = 0
      report({ kind: 'gap', ms })
    }
  })
  report({ kind: 'idle' })
}

function keepSending(group: Group): void {
  // Messages that a closed window refuses are skipped: the benchmark measures how long that state lasts.
  setInterval(() => group.offer(PAYLOAD), PERIOD_MS)
}

await main(JSON.parse(process.argv[2]))
