import fs from 'node:fs'
import { tmpdir } from 'node:os'
import { afterEach, beforeEach, expect, test } from 'vitest'
import { toolWriter } from '../../src/log/tool-writer.js'
import { openFileLog } from '../../src/node/files/file-log.js'

const SEGMENT = '0000000000000001.seg'
let root: string
let dir: string

beforeEach(() => {
  root = fs.mkdtempSync(`${tmpdir()}/tutti-`)
  dir = `${root}/log`
  fs.mkdirSync(dir)
})
afterEach(() => fs.rmSync(root, { recursive: true }))

/** Appends a record, and returns its number. */
async function append(): Promise<number> {
  const log = await openFileLog({ dir, group: 'orders' })
  const writer = toolWriter(log)
  await writer.write([{ type: 1, body: [new Uint8Array(20)] }])
  await writer.finish()
  return log.last
}

test('a log continues through a link', { tags: 'slow' }, async () => {
  await append()
  fs.renameSync(`${dir}/${SEGMENT}`, `${root}/moved`)
  fs.symlinkSync(`${root}/moved`, `${dir}/${SEGMENT}`)
  expect(await append()).toBe(2)
})

test('a link without a target does not count as an empty log', async () => {
  fs.symlinkSync(`${root}/moved`, `${dir}/${SEGMENT}`)
  await expect(append()).rejects.toThrow('a link to a file that does not exist')
  expect(fs.readdirSync(root)).toEqual(['log'])
})

test('the files of others stay as they are', { tags: 'slow' }, async () => {
  fs.writeFileSync(`${dir}/notes.tmp`, 'mine')
  fs.symlinkSync(`${dir}/notes.tmp`, `${dir}/reserve`)
  await append()
  expect(fs.readFileSync(`${dir}/notes.tmp`, 'utf8')).toBe('mine')
})
