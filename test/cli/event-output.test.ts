import { Writable } from 'node:stream'
import { expect, it, vi } from 'vitest'
import { EventOutput } from '../../src/cli/pipe/event-output.js'

it('the output is flushed once its reader has read everything', async () => {
  const written: string[] = []
  const output = new EventOutput(
    new Writable({
      write(chunk, _encoding, done) {
        written.push(String(chunk))
        setImmediate(done)
      },
    }),
  )
  output.event('left')
  expect(await output.flushed(50)).toBe(true)
  expect(written.join('')).toMatch(/"event":"left"/)
})

it('flushing ends if the reader has stopped reading', { tags: 'slow' }, async () => {
  const output = new EventOutput(new Writable({ write() {} }))
  output.event('left')
  expect(await output.flushed(50)).toBe(false)
})

it('flushing ends at once if the output is closed', async () => {
  const output = new EventOutput(
    new Writable({ write: (_chunk, _encoding, done) => done(new Error('the reader has gone')) }),
  )
  output.event('left')
  expect(await output.flushed(50)).toBe(true)
})

it('flushing does not wait for a reader that had stopped reading long before', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval', 'performance'] })
  try {
    const output = new EventOutput(new Writable({ write() {} }))
    output.event('view')
    const first = output.flushed(1_000)
    await vi.advanceTimersByTimeAsync(2_000)
    expect(await first).toBe(false)
    output.event('left')
    const isRead = vi.fn()
    void output.flushed(1_000).then(isRead)
    await vi.advanceTimersByTimeAsync(200)
    expect(isRead).toHaveBeenCalledWith(false)
  } finally {
    vi.useRealTimers()
  }
})
