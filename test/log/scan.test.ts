import { readFile, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import type { LogPort } from '../../src/base/ports.js'
import { BLOCK_HEADER_BYTES, encodeBlock, RECORD_HEADER_BYTES, validBlocks } from '../../src/log/block.js'
import {
  CRASH_TOLERANT_LOG_VERSION,
  decodeFileHeader,
  encodeFileHeader,
  FILE_HEADER_BYTES,
  fileName,
  LOG_VERSION_MAX,
} from '../../src/log/segment.js'
import { type FileHost, fileHost } from './hosts.js'
import { entry, Progress, readAll, textsOf } from './log-suite.js'

const FIRST = '0000000000000001.seg'

let host: FileHost

beforeEach(async () => {
  host = await fileHost()
})

afterEach(() => host.close())

/** Writes and syncs one block for each text. */
async function write(texts: readonly string[]): Promise<void> {
  const log = await host.open({ sync: 'never' })
  const progress = new Progress()
  log.start(progress)
  for (const text of texts) {
    const number = log.append([entry(text)], true)
    await progress.when(() => progress.syncedTo === number)
  }
  await log.close()
}

async function contentOf(log: LogPort): Promise<string[]> {
  const texts = textsOf(await readAll(log))
  await log.close()
  return texts
}

const SALT = 7
/** Size of a block with one text of three letters. */
const BLOCK_BYTES = BLOCK_HEADER_BYTES + RECORD_HEADER_BYTES + 3

/** Writes a segment as a crash could leave it. A block has bodies of records, and the number up to which it states that records were synced. */
async function make(
  first: number,
  ...blocks: readonly [bodies: (string | Uint8Array)[], synced: number][]
): Promise<void> {
  const parts = [
    encodeFileHeader({ kind: 'segment', version: CRASH_TOLERANT_LOG_VERSION, group: 'orders', salt: SALT, first }),
  ]
  let next = first
  for (const [bodies, synced] of blocks) {
    const entries = bodies.map(body => entry(body))
    parts.push(...encodeBlock(entries, next, synced, SALT).pieces)
    next += bodies.length
  }
  await writeFile(join(host.dir, fileName('segment', first)), Buffer.concat(parts))
}

/** Flips a bit in block number `index` of a file. */
async function damage(name: string, index: number): Promise<void> {
  const bytes = await readFile(join(host.dir, name))
  bytes[blocksOf(bytes)[index] + BLOCK_HEADER_BYTES] ^= 1
  await writeFile(join(host.dir, name), bytes)
}

/** Offsets of the blocks in a segment, and behind the last one. */
function blocksOf(bytes: Uint8Array): number[] {
  const offsets = [FILE_HEADER_BYTES]
  const { salt } = decodeFileHeader(bytes)!
  for (const block of validBlocks(bytes, FILE_HEADER_BYTES, salt)) offsets.push(offsets.at(-1)! + block.bytes)
  return offsets
}

describe('a torn log', { tags: 'slow' }, () => {
  it('opens after a cut at every byte of its last block', async () => {
    await write(['one', 'two', 'the last one'])
    const path = join(host.dir, FIRST)
    const bytes = await readFile(path)
    // The last block of all is an empty one, written when the log was closed.
    const [begin, end] = blocksOf(bytes).slice(-3)
    expect(end - begin).toBeGreaterThan(30)
    for (let at = begin; at < end; at++) {
      await writeFile(path, bytes.subarray(0, at))
      const log = await host.open()
      expect([log.last, log.cutBytes]).toEqual([2, at - begin])
      expect(await contentOf(log)).toEqual(['one', 'two'])
    }
  })

  it('loses everything behind a block that was not synced, also in later files', async () => {
    await make(1, [['one'], 0], [['two'], 0], [['three'], 0])
    await make(4, [['four'], 0])
    await damage(FIRST, 1)
    const log = await host.open()
    expect([log.last, log.cutBytes]).toEqual([1, 3 * BLOCK_BYTES + 3 + FILE_HEADER_BYTES])
    log.start(new Progress())
    expect(log.append([entry('next')], false)).toBe(2)
    await log.close()
    expect(await contentOf(await host.open())).toEqual(['one', 'next'])
  })

  it('ends before a missing part that was not synced', async () => {
    await make(1, [['one'], 0])
    await make(3, [['three'], 0])
    expect(await contentOf(await host.open())).toEqual(['one'])
  })

  it('may have a last file without a complete header', async () => {
    await make(1, [['one'], 0])
    await writeFile(join(host.dir, '0000000000000002.seg'), new Uint8Array(FILE_HEADER_BYTES))
    expect(await contentOf(await host.open())).toEqual(['one'])
  })

  it('is torn even if the lost message contains a block, unless that has the salt of the log', async () => {
    for (const salt of [SALT + 1, SALT]) {
      const forged = Buffer.concat(encodeBlock([entry('forged')], 2, 1, salt).pieces)
      await make(1, [[forged], 0])
      await damage(FIRST, 0)
      if (salt === SALT) await expect(host.open()).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG_CORRUPT' })
      else expect(await contentOf(await host.open())).toEqual([])
    }
  })
})

describe('a corrupt log', { tags: 'slow' }, () => {
  const refusal = (file: string, offset: number) => ({
    code: 'ERR_TUTTI_LOG_CORRUPT',
    message: expect.stringContaining(`${file} is damaged or incomplete at offset ${offset},`),
  })

  it('is refused with its file and offset if a bit below the synced mark is flipped', async () => {
    await write(['one', 'two'.repeat(100), 'three'])
    const path = join(host.dir, FIRST)
    const bytes = await readFile(path)
    const offsets = blocksOf(bytes)
    for (let at = 0; at < offsets.at(-2)!; at += 10) {
      const flipped = Buffer.from(bytes)
      flipped[at] ^= 1 << (at % 8)
      await writeFile(path, flipped)
      const offset = offsets.findLast(offset => offset <= at) ?? 0
      await expect(host.open()).rejects.toMatchObject(refusal(FIRST, offset))
    }
    await writeFile(path, bytes)
    expect(await contentOf(await host.open())).toHaveLength(3)
  })

  it('is refused if a later file states that the damaged record was synced', async () => {
    await make(1, [['one'], 0], [['two'], 0])
    await make(3, [['three'], 2])
    await damage(FIRST, 1)
    await expect(host.open()).rejects.toMatchObject(refusal(FIRST, FILE_HEADER_BYTES + BLOCK_BYTES))
  })

  it('is refused if a file is missing', async () => {
    await make(1, [['one'], 0])
    await make(3, [['three'], 2])
    await expect(host.open()).rejects.toMatchObject(refusal(FIRST, FILE_HEADER_BYTES + BLOCK_BYTES))
    await rm(join(host.dir, FIRST))
    await expect(host.open()).rejects.toMatchObject(refusal(FIRST, 0))
  })
})

it('a log of a later release is refused', async () => {
  const header = { kind: 'segment', version: LOG_VERSION_MAX + 1, group: 'orders', salt: SALT, first: 1 } as const
  await writeFile(join(host.dir, FIRST), encodeFileHeader(header))
  await expect(host.open()).rejects.toMatchObject({ code: 'ERR_TUTTI_UNSUPPORTED' })
})
