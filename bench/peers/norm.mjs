import { execFileSync } from 'node:child_process'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { LineProcess } from './line-process.mjs'
import { has } from './packages.mjs'

/** NORM has no views, and its member sends no small messages and has no event loop. */
const NOT_MEASURED = { p99Ms: {}, removed: [], leaderLosses: 0, stallMs: 0, warmUpStallMs: 0 }

export class Norm {
  packages = ['libnorm-dev', 'g++']
  #program

  get isInstalled() {
    return has('g++') && existsSync('/usr/include/normApi.h')
  }

  /** Returns the version of the package, because the library in release 1.5.9 calls itself 1.5.7. */
  version() {
    return execFileSync('dpkg-query', ['-Wf', `\${Version}`, 'libnorm-dev'], { encoding: 'utf8' }).match(/[\d.]+/)[0]
  }

  prepare(folder) {
    this.#program = join(folder, 'norm-member')
    const source = fileURLToPath(new URL('./norm-member.cpp', import.meta.url))
    execFileSync('g++', ['-O2', '-o', this.#program, source, '-lnorm'])
  }

  /** A `Contender` of bench/links/real. */
  contender = ({ members, senders, messageBytes }, lan, paritySegments = 0) =>
    Array.from({ length: members }, (_, rank) => {
      const args = [rank, members, senders, messageBytes, paritySegments].map(String)
      const member = new LineProcess([...lan.launcher(rank), this.#program, ...args])
      const play = async ({ startMs, fromMs, untilMs }) => {
        member.tell(`${startMs} ${fromMs} ${untilMs}`)
        const { line } = await member.line(/^\{/, 0, untilMs - startMs)
        return { ...NOT_MEASURED, ...JSON.parse(line) }
      }
      return { ready: member.line(/^ready$/), play }
    })
}
