// @module-tag slow

import { describe, expect, onTestFinished, test } from 'vitest'
import { whyNoNamespaces } from '../../../bench/harness/namespaces/availability.js'
import { Namespace } from '../../../bench/harness/namespaces/namespace.js'
import { findProgram } from '../../../bench/harness/programs.js'
import { temporaryDirectory } from '../../compat/loopback.js'
import { textOf } from '../../repo/docs/files.js'
import { member, start, TUTTI } from './process.js'

const isPossible = whyNoNamespaces() === undefined && findProgram('python3') && ['x64', 'arm64'].includes(process.arch)
const PROBE = [...TUTTI, 'probe', '--seconds', '0.3']

function startWith(families: string, command: readonly string[]) {
  const host = new Namespace('sandbox')
  onTestFinished(() => host.remove())
  return start(host, ['python3', `${import.meta.dirname}/only-families.py`, families, ...command])
}

describe.runIf(isPossible)("under systemd's RestrictAddressFamilies (root)", () => {
  test.each([
    ['join', member()],
    ['join with an address and an interface', member({ address: '239.1.2.3', interface: 'lo' })],
    ['tutti probe', PROBE],
    ['tutti top', [...TUTTI, 'top', 'shop']],
  ])('%s names AF_NETLINK', async (_, command) => {
    const { code, output } = startWith('AF_INET AF_INET6 AF_UNIX', command)
    expect(await code).toBe(1)
    expect(output()).toMatch(/add AF_NETLINK to `RestrictAddressFamilies`.*ERR_TUTTI_NETWORK/s)
  })

  test('the families that the manual lists are enough', async () => {
    const [, families] = /RestrictAddressFamilies=([\w ]+)/.exec(textOf('docs/operations/deployment.md'))!
    expect(await startWith(families, PROBE).code).toBe(0)
    const logged = member({ name: 'a', servers: 1, log: { dir: temporaryDirectory() } })
    await expect.poll(startWith(families, logged).output).toMatch('view of 1')
  })
})
