import { randomBytes } from 'node:crypto'
import { chownSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { whyNoNamespaces, whyNoWire } from '../../../bench/harness/namespaces/availability.js'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import type { Lab } from '../lab/lab.js'
import { WITHOUT_KOFFI } from '../lab/member.js'
import { DrillHistory } from './history.js'
import { Journal } from './journal.js'
import { HOSTS, isDedicated, type Layout, membersOn } from './layout.js'
import { Network } from './network.js'
import { Supervisor } from './supervisor.js'

const NOBODY = 65_534
const UNPRIVILEGED = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']

/** The reason why this system cannot run the drill, or undefined. */
export const whyNoSite = (): string | undefined => whyNoNamespaces() ?? whyNoWire()

/** A layout, built in a lab. It ends with the lab. */
export class Site {
  readonly layout: Layout
  readonly network: Network
  readonly journal: Journal
  readonly members: Record<string, Supervisor> = {}

  /** @param project  the folder of an installation */
  constructor(lab: Lab, layout: Layout, project: string) {
    const lan = lab.lan(HOSTS.length)
    this.layout = layout
    this.network = new Network(lan, layout)
    this.journal = new Journal(lab.folder)
    lab.atEnd(() => this.journal.close())
    const secret = join(lab.folder, 'secret')
    writeFileSync(secret, randomBytes(32).toString('base64url'))
    const names = membersOn(layout)
    const keys = join(lab.folder, 'keys')
    writeKeyPairs(keys, names)
    for (const path of [lab.folder, secret, keys, ...readdirSync(keys).map(file => join(keys, file))])
      chownSync(path, NOBODY, NOBODY)

    const peers = Array.from({ length: HOSTS.length + layout.absentHosts }, (_, i) => lan.address(i)).join()
    for (const { name, host, hasKoffi, isMasqueraded } of layout.members) {
      const file = `${isDedicated(layout, name) ? 'serve' : layout.program}.mjs`
      const program = ['--import', join(project, 'small-buffers.mjs'), join(project, file)]
      const { launcher } = isMasqueraded ? this.network.masquerade(lab.host(name), host) : lan.hosts[host]
      const node = [...launcher, ...UNPRIVILEGED, ...(hasKoffi ? [] : WITHOUT_KOFFI), process.execPath]
      this.members[name] = new Supervisor(
        name,
        [...node, ...program, name, peers, names.join()],
        lab.folder,
        this.journal,
      )
      lab.atEnd(() => this.members[name].close())
    }
  }

  history(): DrillHistory {
    // The files are read in turn, and a later one must not show the effect of a call that an earlier one lacks.
    const { nowMs } = this.journal
    const entries = this.journal.read().filter(({ atMs }) => atMs <= nowMs)
    return new DrillHistory(this.layout, entries)
  }

  async each(names: readonly string[], act: (member: Supervisor) => unknown): Promise<void> {
    await Promise.all(names.map(name => act(this.members[name])))
  }
}
