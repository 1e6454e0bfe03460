import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { LogEntry } from '../../src/base/ports.js'
import { encodeBlock } from '../../src/log/block.js'
import type { StartTimer } from '../../src/log/disk.js'
import type { LogSettings } from '../../src/log/disk-log.js'
import { FILE_HEADER_BYTES, formerName } from '../../src/log/segment.js'
import { createFile } from '../../src/log/segment-files.js'
import { openFileLog } from '../../src/node/files/file-log.js'
import { SeededRandom } from '../../src/sim/random.js'
import { SimDisk } from '../../src/sim/sim-disk.js'
import { Simulation } from '../setup/any-hosts.js'
import type { LogHost } from './log-suite.js'

export const SETTINGS: LogSettings = { group: 'orders', sync: 'interval', salt: 1 }

export interface FileHost extends LogHost {
  readonly dir: string
}

export async function fileHost(): Promise<FileHost> {
  const dir = await mkdtemp(join(tmpdir(), 'tutti-log-'))
  return {
    dir,
    open: settings => openFileLog({ dir, group: 'orders', ...settings }),
    until: promise => promise,
    close: () => rm(dir, { recursive: true }),
  }
}

export interface SimHost extends LogHost {
  readonly disk: SimDisk
  readonly sim: Simulation
  readonly timer: StartTimer
}

export function simHost(seed = 1): SimHost {
  const sim = new Simulation({ seed })
  const timer = (ms: number, fire: () => void) => {
    let isOn = true
    sim.at(sim.nowMs + ms, () => {
      if (isOn) fire()
    })
    return () => {
      isOn = false
    }
  }
  const disk = new SimDisk({ timer, random: new SeededRandom(seed) })
  return {
    disk,
    sim,
    timer,
    open: settings => disk.open({ ...SETTINGS, ...settings }),
    until: promise => sim.until(promise),
    close: async () => {},
  }
}

/** Creates a log with one segment of that format, as a release up to 0.10 does. */
export async function writeInFormat(host: SimHost, version: number, entries: readonly LogEntry[]): Promise<void> {
  const disk = host.disk.mount()
  const file = await host.until(createFile(disk, formerName(1), 'segment', 1, { ...SETTINGS, version }))
  const { pieces } = encodeBlock(entries, 1, 0, SETTINGS.salt)
  if (entries.length > 0) await host.until(file.write(pieces, FILE_HEADER_BYTES))
  await host.until(file.sync().then(() => file.close()))
  await disk.release()
}
