// @module-tag slow

import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { freePort } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { allowWarnings } from '../../warnings/warnings.js'
import { examples, killExamples } from './example.js'

async function dirWithKeys(): Promise<string> {
  const cwd = mkdtempSync(join(tmpdir(), 'tutti-ledger-'))
  onTestFinished(() => {
    killExamples()
    rmSync(cwd, { recursive: true, force: true, maxRetries: 5 })
  })
  const keys = examples({ cwd })('../dist/src/cli/main.js', ...'key north east south west --dir keys'.split(' '))
  expect(await keys.ended).toBe(0)
  expectShown('docs/guides/byzantine.md', 'keys', keys.output)
  return cwd
}

test('the ledger refuses an overdraft, and a late bank catches up', async () => {
  const cwd = await dirWithKeys()
  const run = examples({ cwd })
  const [north, east] = ['north', 'east', 'south'].map(name => run('byzantine/ledger.mjs', name))
  north.type('east 500')
  north.type('west 30')
  await east.shows('north 70, east 100, south 100, west 130')
  const west = run('byzantine/ledger.mjs', 'west')
  await west.shows('west 130')
  await east.kill()
  west.type('south 130')
  await north.shows('north 70, east 100, south 230, west 0')
  expect(await west.end()).toBe(0)
})

test('all banks show the same balances after a restart, a replaced key and a damaged log', async () => {
  allowWarnings('TUTTI_LOG_DAMAGED', 'TUTTI_LOG_REPLACED')
  const [cwd, port] = [await dirWithKeys(), freePort()]
  const at = (...path: string[]) => join(cwd, ...path)
  const run = examples({ cwd, join: { port } })
  const start = (name: string) => run('byzantine/ledger.mjs', name)
  const banks = Object.fromEntries(['north', 'east', 'south', 'west'].map(name => [name, start(name)]))
  const pay = async (from: string, line: string, balances: string) => {
    banks[from].type(line)
    for (const bank of Object.values(banks)) await bank.shows(balances)
  }
  await pay('north', 'west 30', 'north 70, east 100, south 100, west 130')
  const balances = new Set(banks.north.output.match(/^north \d.*/gm))
  expectShown('docs/guides/byzantine.md', 'payment', [...balances].join('\n'))
  await banks.east.kill()
  banks.east = start('east')
  await pay('east', 'south 1', 'north 70, east 99, south 101, west 130')

  await banks.west.kill()
  writeKeyPairs(at('next'), ['west'])
  for (const file of ['west.key', 'west.pub']) copyFileSync(at('next', file), at('keys', file))
  const approve = `reconfigure ledger --members keys --interface 127.0.0.1 --port ${port} --key`.split(' ')
  const approvals = ['north', 'east', 'south'].map(name =>
    run('../dist/src/cli/main.js', ...approve, `keys/${name}.key`),
  )
  expect(await Promise.all(approvals.map(({ ended }) => ended))).toEqual([0, 0, 0])
  rmSync(at('data/west'), { recursive: true })
  banks.west = start('west')
  await pay('west', 'north 5', 'north 75, east 99, south 101, west 125')

  await banks.south.end()
  for (const file of readdirSync(at('data/south')).filter(name => name.endsWith('.seg'))) {
    const bytes = readFileSync(at('data/south', file))
    bytes[bytes.length >> 1] ^= 0xff
    writeFileSync(at('data/south', file), bytes)
  }
  await run('../dist/src/cli/main.js', 'log', 'data/south', '--verify').shows(/heals/)
  banks.south = start('south')
  await pay('south', 'east 2', 'north 75, east 101, south 99, west 125')
  expect(readdirSync(at('data/south'))).toContainEqual(expect.stringMatching(/^damaged-/))
})
