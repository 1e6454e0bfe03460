import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Command, InvalidArgumentError } from 'commander'
import type { Order } from 'tutti'
import { NAMES } from '../../sim/diagram/names.js'
import { positiveNumber } from '../member-options.js'
import { byzantineDemo } from './byzantine.js'
import { commitDemo } from './commit.js'
import { DemoDisplay, type DemoFlags } from './display.js'
import { DemoMember } from './member.js'
import { type DemoProof, prove } from './proof.js'
import { DemoStage, namedDemo, notInTime, STEP_MS_MAX } from './stage.js'
import { voteDemo } from './vote.js'
import { addDiagramOptions, type DiagramFlags, showDiagram } from './web/command.js'

/** The subcommands of `tutti demo`. */
const NAMED_DEMOS: readonly Parameters<typeof namedDemo>[] = [
  [
    'commit',
    'the coordinator of a transaction is killed: two-phase commit blocks, the other protocols finish',
    commitDemo,
  ],
  ['vote', 'three processes answer a call, and the wrong answer is outvoted', voteDemo],
  ['byzantine', 'one of four members lies; the others agree anyway, and prove that it lied', byzantineDemo],
]

/** The strongest order: all members deliver the messages of all senders in one sequence. */
const ORDER: Order = 'total'
const MEMBERS_MIN = 3
/** The four events split the sending time into this many equal parts. */
const PARTS = 5
const TICK_MS = 20
const MESSAGES_PER_TICK = 20
const STATS_EVERY_TICKS = 25

export function demoCommand(): Command {
  const command: Command = new Command('demo')
    .description('five processes on this machine exchange messages, while packets are lost and one process is killed')
    .summary('see a group survive faults: in the terminal, or with --web as diagrams in a browser')
    .option('--members <n>', `number of member processes, from ${MEMBERS_MIN} to ${NAMES.length}`, membersOf, 5)
    .option('--seconds <s>', 'how long the members send messages, in seconds', positiveNumber, 8)
    .option('--loss <share>', 'share of packets that each member loses, from 0 to 0.5', lossOf, 0.1)
    .option('--json', 'print only one JSON object, at the end')
    .addHelpText(
      'after',
      `
One member joins late, one is killed (kill -9) and started again, and one leaves
gracefully. Each member keeps a log in a temporary directory, so the killed
member recovers all messages. At the end, the demo compares digests (hashes) of
the messages that each member delivered. The exit code is 1 if they differ.

With --web or --svg, the members run in the simulator instead of in processes,
and a space-time diagram shows their packets.

Examples:
  tutti demo --members 4 --seconds 3 --loss 0.2
  tutti demo --web`,
    )
    .action(async (flags: DemoFlags & DiagramFlags) => {
      if (!(await showDiagram(flags, command))) await DemoStage.run(stage => new Demo(stage, flags).run())
    })
  addDiagramOptions(command)
  for (const demo of NAMED_DEMOS) command.addCommand(namedDemo(...demo))
  return command
}

class Demo {
  readonly #flags: DemoFlags
  readonly #members: DemoMember[] = []
  readonly #stage: DemoStage
  readonly #display: DemoDisplay

  constructor(stage: DemoStage, flags: DemoFlags) {
    this.#stage = stage
    this.#flags = flags
    this.#display = new DemoDisplay(flags, this.#members)
  }

  /** Resolves with whether all members have delivered the same messages. */
  async run(): Promise<boolean> {
    const proof = await this.#perform().finally(() => this.#display.stop())
    this.#display.end(proof)
    return proof.faults.length === 0
  }

  /** Runs the demo: one member joins late, one is killed and started again, and one leaves. */
  async #perform(): Promise<DemoProof> {
    const { members: count, seconds } = this.#flags
    const part = (seconds * 1000) / PARTS
    const names = NAMES.slice(0, count)
    for (const name of names.slice(0, -1)) this.#start(name, count - 1)
    const [reference, leaver] = this.#members
    this.#display.start()
    this.#display.event(`${count - 1} processes start`)
    await this.#stage.until('the members to join', () => this.#members.every(member => member.view !== undefined))
    await this.#sendFor(part)

    this.#display.event(`${names[count - 1]} joins`)
    await this.#join(names[count - 1])
    await this.#sendFor(part)

    const victim = this.#members.find(({ name }) => name === names[2])!
    this.#display.event(`${victim.name} is killed (kill -9)`)
    victim.kill()
    await victim.exited
    await this.#sendFor(part)
    await this.#stage.until(`the exclusion of ${victim.name}`, () => isWithout(reference, victim.name))

    this.#display.event(`${victim.name} starts again, and reads its log`)
    await this.#join(victim.name)
    await this.#sendFor(part)

    await this.#stage.until('the messages so far', () => this.#hasSettled(reference))
    this.#display.event(`${leaver.name} leaves`)
    await Promise.all([this.#leave(leaver), this.#sendFor(part)])
    await this.#stage.until('all messages', () => this.#hasSettled(reference))
    await this.#takeStats()
    for (const member of this.#present.reverse()) await this.#leave(member)
    return prove(this.#members, reference)
  }

  /** Starts a member while the others send. Resolves when all members have a vote, so that the next one may fail. */
  async #join(name: string): Promise<void> {
    const joiner = this.#start(name, 1)
    const haveAllVotes = () => joiner.view?.members.every(({ voter }) => voter) ?? false
    const startMs = performance.now()
    while (!haveAllVotes()) {
      const waitedMs = performance.now() - startMs
      if (waitedMs > STEP_MS_MAX) throw notInTime(`${name} to join`)
      await this.#sendFor(TICK_MS)
      // The joiner reads all earlier messages. On a busy machine it catches up only if the others slow down.
      await delay(Math.max(3 * TICK_MS, waitedMs / 8), undefined, { signal: this.#stage.signal })
    }
  }

  async #leave(member: DemoMember): Promise<void> {
    await Promise.all([member.leave(), this.#stage.until(`${member.name} to leave`, () => member.hasEnded)])
  }

  #start(name: string, expect: number): DemoMember {
    const stage = this.#stage
    const traffic = ['--faults', `loss=${this.#flags.loss}`, '--order', ORDER]
    const options = [...stage.meetingPoint(), ...traffic, '--log', join(stage.dir, name), '--expect', String(expect)]
    const member = stage.adopt(new DemoMember(name, options))
    this.#members.push(member)
    return member
  }

  get #present(): DemoMember[] {
    return this.#members.filter(member => member.isPresent)
  }

  async #sendFor(durationMs: number): Promise<void> {
    const endMs = performance.now() + durationMs
    for (let tick = 0; performance.now() < endMs; tick++) {
      for (const member of this.#present) {
        member.send(MESSAGES_PER_TICK)
        if (tick % STATS_EVERY_TICKS === 0) member.requestStats()
      }
      await delay(TICK_MS, undefined, { signal: this.#stage.signal })
    }
  }

  /** Whether every message has been delivered by every member that is still in the group. */
  #hasSettled(reference: DemoMember): boolean {
    const whole = this.#members.filter(member => member.unfinished.size === 0)
    if (!whole.every(member => reference.deliveredFrom(member) === member.sent)) return false
    return this.#present.every(member =>
      member.views.every(({ id }) => member.unfinished.has(id) || member.deliveredIn(id) === reference.deliveredIn(id)),
    )
  }

  async #takeStats(): Promise<void> {
    const present = this.#present
    const before = present.map(member => member.stats)
    for (const member of present) member.requestStats()
    await this.#stage.until('the counters', () => present.every((member, i) => member.stats !== before[i]))
  }
}

function isWithout({ view }: DemoMember, name: string): boolean {
  return view?.members.every(member => member.name !== name) ?? false
}

function membersOf(text: string): number {
  const members = Number(text)
  if (Number.isInteger(members) && members >= MEMBERS_MIN && members <= NAMES.length) return members
  throw new InvalidArgumentError(`It must be a whole number from ${MEMBERS_MIN} to ${NAMES.length}.`)
}

function lossOf(text: string): number {
  const loss = Number(text)
  if (text.trim() !== '' && loss >= 0 && loss <= 0.5) return loss
  throw new InvalidArgumentError('It must be a number from 0 to 0.5.')
}
