import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { type Group, type JoinOptions, openGroup } from 'tutti'
import { judge } from '../../campaigns/cluster/checker.js'
import { LOSS_CHECKERS, LossAuditor } from '../../campaigns/cluster/loss-auditor.js'
import { openBackup } from '../../src/log/backup/reader.js'
import { restore } from '../../src/log/backup/restore.js'
import { reform } from '../../src/log/reform.js'
import { checkRestoreOptions } from '../../src/runtime/restore-options.js'
import { SeededRandom } from '../../src/sim/random.js'
import { SimFile } from '../../src/sim/sim-file.js'
import { Simulation } from './any-hosts.js'

const SERVER = { servers: 3, confirm: 'majority', failureTimeoutMs: 3_000, log: { dir: 'log' } } as const
const CLIENT = { voter: false }

/** A change of the application, which gives the group something to lose. */
type Write = () => Promise<unknown>

/** The servers a, b and c with logs, their clients, and what can happen to the servers. */
export class DisasterSite extends Simulation {
  readonly groups: Record<string, Group> = {}
  /** By name: the warnings of its last process, as `CODE: text`. */
  readonly warnings: Record<string, string[]> = {}
  readonly #auditor = new LossAuditor(this)
  readonly #random: SeededRandom
  readonly #server: JoinOptions

  /** @param server  further options of the servers. By default they are those of `tutti serve` */
  constructor(seed = 1, server: JoinOptions = { witness: true }) {
    super({ seed, reusesPorts: true })
    this.#random = new SeededRandom(seed)
    this.#server = { ...SERVER, ...server }
  }

  /** What `kept-or-reported` finds so far. */
  get unreported(): string[] {
    const history = this.#auditor.history(Object.entries(this.groups).map(([id, group]) => ({ id, group })))
    return judge(LOSS_CHECKERS, history).violations.map(({ process, what }) => `${process} ${what}`)
  }

  /** The reports of losses at that member, as codes of warnings or as `discarded`. */
  reportsOf(name: string): string[] {
    return this.#auditor.reports.filter(({ process }) => process === name).map(({ code }) => code)
  }

  /** `openGroup` of the release that the next servers run. */
  openServer = openGroup

  /** Called for each server that has joined. */
  onServer: (group: Group) => unknown = () => {}

  async serve(names = 'abc'): Promise<void> {
    await this.until(
      Promise.all([...names].map(name => this.#run(name, this.#server, this.openServer).then(this.onServer))),
    )
    await this.run(500)
  }

  client(name: string): Promise<Group> {
    return this.until(this.#run(name, CLIENT))
  }

  /** Lets time pass until all running members are in one view. */
  async untilWhole(): Promise<void> {
    const all = Object.values(this.groups)
    const isIn = ({ view, hasQuorum }: Group) =>
      hasQuorum && view.members.length === all.length && view.lineage === all[0].view.lineage
    await this.runUntil(() => all.every(isIn))
    await this.run(1_000)
  }

  /** All servers stop, and come back without their volumes. */
  async loseVolumes(how: 'leave' | 'crash' = 'crash'): Promise<void> {
    if (how === 'leave') await this.until(Promise.all([...'abc'].map(name => this.groups[name].leave())))
    this.#destroy('abc')
    await this.serve()
  }

  /** c misses `write`. Then a and b are destroyed, and the operator re-forms the group at c. */
  async reformBehind(write: Write, how: 'running' | 'stopped' = 'running'): Promise<void> {
    const reconnect = this.partition(['c'])
    await this.until(write())
    await this.reform(how, reconnect)
  }

  /** a and b are destroyed, and the operator re-forms the group at c. */
  async reform(how: 'running' | 'stopped' = 'running', meanwhile = () => {}): Promise<void> {
    this.#destroy('ab')
    if (how === 'stopped') this.#kill('c')
    meanwhile()
    await this.run(4_000)
    if (how === 'running') this.groups.c.reform()
    else {
      const disk = this.disk('c', 'log').mount()
      await this.until(reform(disk, disk.timer, this.#tool))
    }
    await this.serve(how === 'running' ? 'ab' : 'cab')
  }

  /** A backup misses `write`. Then all servers are destroyed, and the operator restores that backup. */
  async restoreBehind(write: Write): Promise<void> {
    const tool = await this.join('shop', { name: 'tool', ...CLIENT, receive: false, waiting() {} })
    const backup = await openBackup(Readable.from([await this.until(buffer(tool.internals.backupFrom('c')))]), 'file')
    await this.until(tool.leave())
    await this.until(write())
    this.#destroy('abc')
    const { group, terms } = checkRestoreOptions({}, backup.summary.group, backup.view)
    const log = await this.until(this.disk('a', 'log').open({ group, salt: 7, sync: 'never' }))
    await this.until(restore(backup, log, { ...this.#tool, terms }))
    await this.serve()
  }

  /** Takes a snapshot of the servers' volumes. Returns a function that crashes the servers, and starts them from it. */
  snapshotVolumes(names = 'abc'): () => Promise<void> {
    const volumes = [...names].map(name =>
      [...this.disk(name, 'log').files].map(([path, file]) => [path, copyOf(file)]),
    )
    return async () => {
      this.#destroy(names)
      for (const [i, name] of [...names].entries())
        for (const [path, file] of volumes[i]) this.disk(name, 'log').files.set(path, file)
      await this.serve(names)
    }
  }

  async restartInTurn(names = 'abc'): Promise<void> {
    for (const name of names) {
      await this.until(this.groups[name].leave())
      this.#kill(name)
      await this.serve(name)
    }
  }

  async cutPower(names = 'abc'): Promise<void> {
    this.#kill(names)
    await this.run(this.#random.between(0, 5_000))
    await this.serve(names)
  }

  get #tool() {
    return { random: () => this.#random.next(), timeOfDayMs: 0 }
  }

  #kill(names: string): void {
    for (const name of names) {
      this.crash(name, { losesPower: true })
      delete this.groups[name]
    }
  }

  #destroy(names: string): void {
    this.#kill(names)
    for (const name of names) this.disk(name, 'log').files.clear()
  }

  async #run(name: string, options: JoinOptions, open = openGroup): Promise<Group> {
    const warnings: string[] = []
    const warn = ({ code, reason }, text) => warnings.push(`${code ?? reason}: ${text}`)
    const logger = this.#auditor.listen(name, { info() {}, warn })
    this.warnings[name] = warnings
    const group = await this.launch(name, 'shop', { name, logger, ...options }, open)
    group.on('message', () => {})
    this.#auditor.attach(name, group)
    this.groups[name] = group
    return group
  }
}

function copyOf(file: SimFile): SimFile {
  const copy = new SimFile()
  copy.write(file.read(0, file.length), 0)
  copy.sync(copy.changes)
  return copy
}
