import { expect, test, vi } from 'vitest'
import { PersistentState } from '../../src/log/persistent-state.js'
import { Journal } from '../../src/runtime/journal.js'
import { simHost } from '../log/hosts.js'
import { incarnationOf, viewOf } from '../protocol/membership/views.js'

async function openJournal() {
  const host = simHost()
  const port = await host.until(host.open({ sync: 'never' }))
  const journal = new Journal(port, new PersistentState(), 1_000, {
    onProgress: () => {},
    full: () => {},
    stalled: () => {},
    failed: () => {},
  })
  const install = (id: number, provider: string | null, isFirst: boolean) =>
    journal.take(
      [{ type: 'state', view: viewOf(id, 'a1'), provider, receivers: [], index: 0, isFirst }],
      [],
      incarnationOf('a1'),
    )
  return { ...host, journal, install }
}

test('a joiner that has the log ignores a provider that the others have chosen before they knew', async () => {
  const { journal, install } = await openJournal()
  install(2, 'b', true)
  journal.release()
  install(3, 'c', false)
  expect(journal.persisted.last?.view.id).toBe(3)
})

test('a founder drops the records that have waited for an interrupted transfer', async () => {
  const { journal, install } = await openJournal()
  install(2, 'b', true)
  install(3, null, true)
  journal.release()
  expect(journal.persisted.validViews.map(({ view }) => view.id)).toEqual([3])
})

test.each([false, true])(
  'a vote counts only when it is on disk (R4; after an interrupted transfer: %s)',
  async isJoiner => {
    const { open, until, disk, journal, install } = await openJournal()
    if (isJoiner) install(2, 'b', true)
    let votes = 0
    const voted = new Promise<void>(resolve => {
      const act = () => {
        votes++
        resolve()
      }
      journal.take([], [{ promised: 7, vote: null, act }], 'ab'.repeat(8))
    })
    expect(votes).toBe(0)
    await until(voted)
    disk.cut()
    const again = await until(open({}))
    expect(again.last).toBe(1)
  },
)

test('a written message is not consumed while the disk is full', async () => {
  const host = simHost()
  const port = await host.until(host.open({ sync: 'never' }))
  const start = vi.spyOn(port, 'start')
  const journal = new Journal(port, new PersistentState(), 1_000, {
    onProgress() {},
    full() {},
    stalled() {},
    failed() {},
  })
  const [[disk]] = start.mock.calls
  const consume = vi.fn()
  disk.full(true)
  journal.whenReady(consume)
  expect(consume).not.toHaveBeenCalled()
  disk.full(false)
  expect(consume).toHaveBeenCalledOnce()
})

test('a view must begin where a complete log ends', async () => {
  const { journal, install } = await openJournal()
  journal.persisted.rebase({ index: 5 })
  expect(() => install(2, null, true)).toThrow('messages and views continue the log')
})
