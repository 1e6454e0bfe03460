import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { LogEntry, LogHandler, LogPort, LogRecord } from '../../src/base/ports.js'
import type { LogSettings } from '../../src/log/disk-log.js'

/** The place of one log. It stays when the log is closed. */
export interface LogHost {
  open(settings?: Partial<LogSettings>): Promise<LogPort>
  /** Resolves as the promise does. A simulated host lets time pass. */
  until<T>(promise: Promise<T>): Promise<T>
  close(): Promise<void>
}

/** Records the progress of a log. */
export class Progress implements LogHandler {
  writtenTo = 0
  syncedTo = 0
  readonly fullness: boolean[] = []
  failure: Error | undefined
  #waits: { readonly isMet: () => boolean; readonly resolve: () => void }[] = []

  written(upTo: number): void {
    expect(upTo).toBeGreaterThan(this.writtenTo)
    this.writtenTo = upTo
    this.#check()
  }

  synced(upTo: number): void {
    expect(upTo).toBeGreaterThan(this.syncedTo)
    expect(upTo).toBeLessThanOrEqual(this.writtenTo)
    this.syncedTo = upTo
    this.#check()
  }

  full(isFull: boolean): void {
    this.fullness.push(isFull)
    this.#check()
  }

  failed(error: Error): void {
    this.failure = error
    this.#check()
  }

  /** Resolves when the condition is met. */
  when(isMet: () => boolean): Promise<void> {
    return new Promise(resolve => {
      this.#waits.push({ isMet, resolve })
      this.#check()
    })
  }

  #check(): void {
    for (const { resolve } of this.#waits.filter(wait => wait.isMet())) resolve()
    this.#waits = this.#waits.filter(wait => !wait.isMet())
  }
}

export const entry = (body: string | Uint8Array): LogEntry => ({ type: 9, body: [Buffer.from(body as string)] })

export const textsOf = (records: readonly LogRecord[]): string[] =>
  records.map(({ body }) => Buffer.from(body).toString())

export async function readAll(log: LogPort, from = 1): Promise<LogRecord[]> {
  const all: LogRecord[] = []
  for await (const records of log.read(from)) all.push(...records)
  return all
}

export async function* chunksOf(...texts: string[]): AsyncGenerator<Uint8Array> {
  for (const text of texts) yield Buffer.from(text)
}

export async function chunksIn(log: LogPort, checkpoint: number): Promise<string[]> {
  const chunks: string[] = []
  for await (const chunk of log.load(checkpoint)) chunks.push(Buffer.from(chunk).toString())
  return chunks
}

/** The acceptance suite for every LogPort, on a real or a simulated disk. */
export function logPortSuite(name: string, openHost: () => Promise<LogHost>): void {
  describe(`a log port: ${name}`, () => {
    let host: LogHost
    let log: LogPort
    let progress: Progress

    const open = async (settings?: Partial<LogSettings>) => {
      log = await host.until(host.open(settings))
      progress = new Progress()
      log.start(progress)
    }
    const reopen = async (settings?: Partial<LogSettings>) => {
      await host.until(log.close())
      await open(settings)
    }

    beforeEach(async () => {
      host = await openHost()
    })

    afterEach(async () => {
      await host.until(log.close())
      await host.close()
    })

    it('numbers its records from 1 and keeps them over restarts', async () => {
      await open()
      expect(log.last).toBe(0)
      expect(log.append([entry('a'), entry('b')], false)).toBe(2)
      expect(log.append([entry('c')], false)).toBe(3)
      const visited: string[] = []
      await reopen({ visit: records => visited.push(...textsOf(records)) })
      expect(visited).toEqual(['a', 'b', 'c'])
      expect(log.last).toBe(3)
      expect(log.append([entry('d')], false)).toBe(4)
      await host.until(progress.when(() => progress.writtenTo === 4))
      const records = await host.until(readAll(log))
      expect(records.map(({ number }) => number)).toEqual([1, 2, 3, 4])
      expect(textsOf(records)).toEqual(['a', 'b', 'c', 'd'])
      expect(textsOf(await host.until(readAll(log, 3)))).toEqual(['c', 'd'])
    })

    it('reads records that are written meanwhile', async () => {
      await open()
      log.append([entry('a')], false)
      await host.until(progress.when(() => progress.writtenTo === 1))
      const texts: string[] = []
      const reading = (async () => {
        for await (const records of log.read(1)) {
          texts.push(...textsOf(records))
          if (log.last === 3) continue
          log.append([entry(texts.join('').repeat(2))], false)
          await progress.when(() => progress.writtenTo === log.last)
        }
      })()
      await host.until(reading)
      expect(texts).toEqual(['a', 'aa', 'aaaaaa'])
    })

    it('syncs all records before a requested one', async () => {
      await open({ sync: 'never' })
      log.append([entry('a')], false)
      log.append([entry('b')], true)
      await host.until(progress.when(() => progress.syncedTo === 2))
    })

    it.each([
      ['always', 1],
      ['interval', 1],
    ] as const)('syncs by itself at the level %s', async (sync, records) => {
      await open({ sync })
      log.append([entry('a')], false)
      await host.until(progress.when(() => progress.syncedTo === records))
    })

    it('writes a record from the memory that holds its parts', async () => {
      await open()
      const slab = Buffer.from('head and messages')
      const last = log.append([{ type: 1, body: [slab.subarray(0, 5), slab.subarray(9)] }], false)
      await host.until(progress.when(() => progress.writtenTo === last))
      slab.fill(0)
      expect(textsOf(await host.until(readAll(log)))).toEqual(['head messages'])
    })

    it('begins a new file when one is full, and reads across files', async () => {
      await open({ segmentBytes: 2000 })
      const texts = Array.from({ length: 50 }, (_, i) => `${i} `.repeat(60))
      for (const [i, text] of texts.entries()) {
        log.append([entry(text)], false)
        if (i % 5 === 0) await host.until(progress.when(() => progress.writtenTo === i + 1))
      }
      await reopen({ segmentBytes: 2000 })
      expect(textsOf(await host.until(readAll(log)))).toEqual(texts)
      expect(textsOf(await host.until(readAll(log, 31)))).toEqual(texts.slice(30))
    })

    it('keeps complete checkpoints, and releases what they replace', async () => {
      await open({ segmentBytes: 1000 })
      for (let i = 1; i <= 30; i++) {
        log.append([entry(String(i).repeat(50))], false)
        await host.until(progress.when(() => progress.writtenTo === i))
      }
      await host.until(log.save(10, chunksOf('old')))
      await host.until(log.save(20, chunksOf('one', '', 'two')))
      expect(progress.syncedTo).toBeGreaterThanOrEqual(20)
      log.release(25)
      await reopen({ segmentBytes: 1000 })
      expect(log.checkpoints).toEqual([20])
      expect(await host.until(chunksIn(log, 20))).toEqual(['one', '', 'two'])
      const numbers = (await host.until(readAll(log))).map(({ number }) => number)
      expect(numbers[0]).toBeGreaterThan(1)
      expect(numbers[0]).toBeLessThanOrEqual(21)
      expect(numbers.at(-1)).toBe(30)
    })

    it('keeps nothing of a checkpoint that fails', async () => {
      await open()
      log.append([entry('a')], false)
      async function* broken(): AsyncGenerator<Uint8Array> {
        yield Buffer.from('one')
        throw new Error('no more')
      }
      await expect(host.until(log.save(1, broken()))).rejects.toMatchObject({
        code: 'ERR_TUTTI_LOG',
        cause: { message: 'no more' },
      })
      await reopen()
      expect(log.checkpoints).toEqual([])
      await expect(host.until(chunksIn(log, 1))).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
    })

    it('has one owner', async () => {
      await open()
      await expect(host.until(host.open())).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_LOCKED' })
      await host.until(log.close())
      const results = await host.until(Promise.allSettled(Array.from({ length: 5 }, () => host.open())))
      const owners = results.flatMap(result => (result.status === 'fulfilled' ? [result.value] : []))
      expect(owners.length).toBeLessThanOrEqual(1)
      for (const owner of owners) await host.until(owner.close())
    })

    it('refuses the log of another group', async () => {
      await open()
      await host.until(log.close())
      await expect(host.until(host.open({ group: 'other' }))).rejects.toMatchObject({
        code: 'ERR_TUTTI_OPTION',
        message: expect.stringContaining('"orders"'),
      })
      await open()
    })
  })
}
