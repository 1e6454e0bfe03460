// `.ci/fetch-nats` with the real apt's view of some sources. A stand-in for `apt-get update` shows what it would fetch.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { describe, expect, test } from 'vitest'
import { temporaryDirectory } from '../compat/loopback.js'

const SCRIPT = fileURLToPath(new URL('../../.ci/fetch-nats', import.meta.url))
const system = existsSync('/etc/os-release') ? readFileSync('/etc/os-release', 'utf8') : ''
const suite = /^VERSION_CODENAME=(.+)/m.exec(system)?.[1]
const hasApt = /^ID=debian$/m.test(system) && existsSync('/usr/share/keyrings/debian-archive-keyring.gpg')

function run(...sources: string[]) {
  const dir = temporaryDirectory()
  mkdirSync(`${dir}/empty`)
  writeFileSync(`${dir}/sources.list`, sources.map(line => `deb ${line} main\n`).join(''))
  writeFileSync(
    `${dir}/apt.conf`,
    `Dir::Etc::SourceList "${dir}/sources.list"; Dir::Etc::SourceParts "${dir}/empty";
     Dir::State::Lists "${dir}/empty"; Dir::Cache "${dir}";\n`,
  )
  const standIn = '#!/bin/sh\n[ "$1" = indextargets ] && exec /usr/bin/apt-get "$@"\ncat sources.list\nexit 9\n'
  writeFileSync(`${dir}/apt-get`, standIn, { mode: 0o755 })
  const env = { ...process.env, APT_CONFIG: `${dir}/apt.conf`, PATH: `${dir}:${process.env.PATH}` }
  return spawnSync(SCRIPT, [`${dir}/nats`], { env, encoding: 'utf8' })
}

describe.runIf(hasApt)('the script that fetches nats-server', () => {
  const security = `http://mirror.invalid/security ${suite}-security`

  test("takes the mirror of Debian's main archive from apt", () => {
    const { stdout } = run(security, `http://mirror.invalid/debian ${suite}`)
    expect(stdout).toMatch(/^deb \[signed-by=\S+\] http:\/\/mirror\.invalid\/debian\/ sid main\n$/)
  })

  test('says so if apt has none', () => {
    expect(run(security)).toMatchObject({ status: 0, stdout: '', stderr: expect.stringContaining('has no source') })
  })
})
