import fs from 'node:fs'
import { expect, onTestFinished, test } from 'vitest'
import { replaceFile } from '../../campaigns/damage.js'
import { DamagedLogs } from '../../src/log/damaged-logs.js'
import { openDirectory } from '../../src/node/files/file-disk.js'
import { fileHost, simHost } from './hosts.js'
import { chunksOf, entry, Progress } from './log-suite.js'

const SEGMENT = '0000000000000001.seg'
const [OLD, NEW] = ['damaged-ffffffff', 'damaged-00000000']
const TEXT = 'x'.repeat(30_000)

function handlerOf(fates: string[]) {
  const report = ({ path, fate }) => fates.push(`${path.split(/[/\\]/).at(-1)} ${fate}`)
  return { suppliedLineage: () => 'own', lineagesIn: () => [], report }
}

/** A log on a disk that is all but full. Each of these folders takes 100 kB of it. */
async function crowded(...folders: string[]) {
  const host = simHost()
  const { disk, sim } = host
  for (const folder of folders) replaceFile(disk, `${folder}/${SEGMENT}`, new Uint8Array(100_000))
  const log = await sim.until(host.open())
  const fates = []
  const progress = Object.assign(new Progress(), { damagedLogs: handlerOf(fates) })
  log.start(progress)
  await sim.run(100)
  disk.bytesMax = [...disk.files.values()].reduce((sum, { length }) => sum + length, 1_000)
  const append = () => {
    const number = log.append([entry(TEXT)], true)
    return progress.when(() => progress.syncedTo === number)
  }
  const left = () => folders.filter(folder => disk.files.has(`${folder}/${SEGMENT}`))
  return { sim, disk, log, progress, fates, append, left }
}

test.each([
  ['a record', ({ append }) => append()],
  ['a checkpoint', ({ log }) => log.save(0, chunksOf(TEXT))],
  ['a backup of removed messages', ({ log }) => log.keep('1', chunksOf(TEXT))],
  ['two writes at once', ({ log }) => Promise.all([log.save(0, chunksOf(TEXT)), log.keep('1', chunksOf(TEXT))])],
])('only the oldest damaged log makes room for %s (R26)', async (_, write) => {
  const host = await crowded(OLD, NEW)
  await host.sim.until(write(host))
  expect([host.left(), host.fates, host.progress.fullness]).toEqual([[NEW], [`${OLD} deleted`], []])
})

test('a large write takes the room of several, but not that of folders which an operator has named (R26)', async () => {
  const others = ['aside-2027-01-01', `${OLD}-keep`, 'damaged-disk']
  const { sim, log, fates, left } = await crowded(...others, OLD, NEW)
  await sim.until(log.save(0, chunksOf(TEXT.repeat(5))))
  await expect(sim.until(log.save(0, chunksOf(TEXT.repeat(5))))).rejects.toMatchObject({ cause: { code: 'ENOSPC' } })
  expect([left(), fates]).toEqual([others, [`${OLD} deleted`, `${NEW} deleted`]])
})

test('a write that has failed before a deletion, or for another reason, deletes nothing more (R26)', async () => {
  const { sim, disk } = simHost()
  for (const folder of [OLD, NEW]) replaceFile(disk, `${folder}/${SEGMENT}`, new Uint8Array(1))
  const fates = []
  const logs = Object.assign(new DamagedLogs(disk.mount()), { handler: handlerOf(fates) })
  const failing = (code, ms) => async () => {
    const isFull = fates.length === 0
    await sim.sleep(ms)
    if (isFull) throw Object.assign(new Error(code), { code })
  }
  await expect(sim.until(logs.fit(failing('EIO', 1)))).rejects.toThrow('EIO')
  await sim.until(Promise.all([logs.fit(failing('ENOSPC', 1)), logs.fit(failing('ENOSPC', 100))]))
  expect(fates).toEqual([`${OLD} deleted`])
})

test('a full disk recovers its reserve from a damaged log once that is replaced', async () => {
  const { sim, progress, fates, append, left } = await crowded(OLD)
  progress.damagedLogs.suppliedLineage = () => undefined
  await sim.until(append())
  await sim.run(3_000)
  expect([left(), fates, progress.fullness]).toEqual([[OLD], [`${OLD} unreplaced`], [true]])
  progress.damagedLogs.suppliedLineage = () => 'own'
  await sim.run(2_000)
  expect([left(), progress.fullness]).toEqual([[], [true, false]])
})

test('the error says so if not even an empty log fits beside the damaged one', async () => {
  const { sim, disk, log } = await crowded()
  disk.bytesMax = 0
  const message = expect.stringContaining('no room for a new log next to the damaged one')
  await expect(sim.until(log.renew())).rejects.toMatchObject({ code: 'ERR_TUTTI_LOG', message })
})

test.each([false, true])(
  'real folders go by age, and links and other files stay; on a thread: %s',
  { tags: 'slow' },
  async onThread => {
    const { dir, close } = await fileHost()
    const [broken, link] = ['damaged-11111111', 'damaged-22222222']
    for (const [age, folder] of [NEW, OLD, broken, 'elsewhere'].entries()) {
      fs.mkdirSync(`${dir}/${folder}`)
      if (folder === broken) fs.mkdirSync(`${dir}/${folder}/${SEGMENT}`)
      else fs.writeFileSync(`${dir}/${folder}/${SEGMENT}`, TEXT)
      if (folder === OLD) fs.writeFileSync(`${dir}/${folder}/notes.txt`, 'mine')
      fs.utimesSync(`${dir}/${folder}`, 100 - age, 100 - age)
    }
    fs.symlinkSync(`${dir}/elsewhere`, `${dir}/${link}`)
    const disk = await openDirectory(dir, onThread)
    onTestFinished(() => disk.release().then(close))
    const fates = []
    const logs = Object.assign(new DamagedLogs(disk), { handler: handlerOf(fates) })
    const full = Object.assign(new Error('full'), { code: 'EDQUOT' })

    await expect(logs.fit(() => Promise.reject(full))).rejects.toBe(full)

    expect(fates).toEqual([`${broken} undeletable`, `${OLD} deleted`, `${NEW} deleted`])
    expect([OLD, link].map(folder => fs.readdirSync(`${dir}/${folder}`))).toEqual([['notes.txt'], [SEGMENT]])
    expect(fs.existsSync(`${dir}/${NEW}`)).toBe(false)
  },
)
