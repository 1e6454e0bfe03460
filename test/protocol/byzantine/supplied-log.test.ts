import { expect, test, vi } from 'vitest'
import { blankRecord } from '../../../src/protocol/byzantine/consensus/voter.js'
import { ByzantineJournal } from '../../../src/protocol/byzantine/storage/journal.js'
import { openingAt } from '../../../src/protocol/byzantine/storage/ledger.js'
import { simHost } from '../../log/hosts.js'
import { Council } from './council.js'

const { roster } = new Council().signings[3]
const LINEAGE = '0123456789abcdef'

/** The journal of a member on a simulated disk. */
async function open(host = simHost()) {
  const port = await host.until(host.open({ isByzantine: true }))
  const [start, save] = [vi.spyOn(port, 'start'), vi.spyOn(port, 'save')]
  const journal = await host.until(ByzantineJournal.open(port, roster, roster.names[3]))
  journal.start({ onProgress() {}, stalled() {}, onCheckpointSucceeded() {}, onCheckpointFailed() {} })
  const checkpointAt = height =>
    openingAt({
      ...journal.ledger.origin,
      height,
      digest: LINEAGE.repeat(4),
      sessions: Array(4).fill(LINEAGE),
      lineage: LINEAGE,
    })
  const install = () => {
    journal.ledger.install(checkpointAt(5))
    journal.install(checkpointAt(5))
  }
  const vote = () => host.until(new Promise(stored => journal.vote(blankRecord(6), [], stored)))
  const { suppliedLineage } = start.mock.calls[0][0].damagedLogs
  return { host, journal, save, checkpointAt, install, vote, suppliedLineage }
}

test('B52: a log counts as supplied once a vote after its checkpoint is on disk, also after a restart', async () => {
  const { host, install, suppliedLineage } = await open()
  install()
  await host.sim.run(100)
  host.disk.crash()
  const second = await open(host)
  const voting = second.vote()
  expect([suppliedLineage(), second.suppliedLineage()]).toEqual([undefined, undefined])
  await voting
  host.disk.crash()
  expect([second.suppliedLineage(), (await open(host)).suppliedLineage()]).toEqual([LINEAGE, LINEAGE])
})

test('B52: a vote does not count while the log lacks the state before it', async () => {
  const { journal, checkpointAt, install, vote, suppliedLineage } = await open()
  journal.ledger.open(checkpointAt(5).position)
  await vote()
  install()
  await vote()
  expect(suppliedLineage()).toBeUndefined()
})

test('a failed checkpoint is not retried once a later one has taken its place', async () => {
  const { host, journal, save, checkpointAt } = await open()
  save.mockRejectedValueOnce(new Error('no room'))
  for (const height of [5, 9]) {
    journal.open(checkpointAt(height).position)
    journal.save(checkpointAt(height))
  }
  await host.sim.run(100)
  journal.retrySave()
  await host.sim.run(100)
  expect(save).toHaveBeenCalledTimes(2)
})
