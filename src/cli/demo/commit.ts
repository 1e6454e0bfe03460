import { join } from 'node:path'
import { PROTOCOLS, type Protocol } from '../../protocol/commit/decision.js'
import { styler } from '../terminal.js'
import type { PipeEvent } from './pipe-child.js'
import type { DemoPlayer, DemoScript, DemoStage } from './stage.js'

const NAMES = ['shop', 'stock', 'payments']
const [COORDINATOR] = NAMES
/** The coordinator never votes on this order, so that it is always killed at the same step. */
const FATAL_ORDER = 2

interface Result {
  readonly protocol: Protocol
  /** Whether the survivors were unable to decide without the coordinator. */
  readonly blocked: boolean
  /** The time from the kill until both survivors had released their parts. */
  readonly heldMs: number
  readonly outcomes: Readonly<Record<string, string>>
}

export const commitDemo: DemoScript = async (stage, say) => {
  const style = styler(process.stdout)
  say(`Three processes handle each order in one transaction: ${NAMES.join(', ')}.`)
  say(`Each process keeps a log, and ${COORDINATOR} is the coordinator.`)
  const results: Result[] = []
  for (const protocol of PROTOCOLS) {
    say(style('bold', `\nprotocol: ${protocol}`))
    results.push(await killCoordinator(stage, protocol, line => say(`  ${line}`)))
  }
  const held = results.every(
    ({ protocol, blocked, outcomes }) =>
      blocked === (protocol === 'two-phase') && new Set(Object.values(outcomes)).size === 1,
  )
  say(
    held
      ? style('green', '\nEach order had the same outcome at all three. Only two-phase commit blocked.')
      : style('red', '\nA protocol had an unexpected result.'),
  )
  return { held, results }
}

async function killCoordinator(stage: DemoStage, protocol: Protocol, say: (line: string) => void): Promise<Result> {
  const style = styler(process.stdout)
  const [coordinator, ...survivors] = NAMES.map(name => start(stage, protocol, name))
  const atAll = (members: readonly DemoPlayer[], awaited: string, test: (event: PipeEvent) => boolean) =>
    Promise.all(members.map(({ events }) => stage.until(awaited, () => events.find(test))))
  const order = (part: number): boolean =>
    coordinator.command({ op: 'transaction', parts: Object.fromEntries(NAMES.map(name => [name, part])) })

  coordinator.command({ op: 'participants', waitFor: NAMES })
  await atAll([coordinator], 'the participants', ({ event }) => event === 'participants')
  order(1)
  await atAll([coordinator, ...survivors], 'the first commit', ({ event }) => event === 'commit')
  say('order 1: all three vote yes, and commit')

  order(FATAL_ORDER)
  const [{ tx }] = await atAll(survivors, 'the second order', ({ part }) => part === FATAL_ORDER)
  // A pipe runs its commands in order, so the vote has been cast once `stats` is answered.
  for (const survivor of survivors) survivor.command({ op: 'stats' })
  await atAll(survivors, 'the votes', ({ event }) => event === 'stats')
  survivors[0].narrateViews(line => survivors[0].isKilled || say(style('cyan', line)))
  coordinator.kill()
  const killedMs = performance.now()
  say(`order 2: stock and payments vote yes, and then ${COORDINATOR} is killed (kill -9)`)

  const isOutcome = (event: PipeEvent): boolean => event.tx === tx && ['commit', 'abort'].includes(event.event)
  const isBlock = ({ event, reason }: PipeEvent): boolean => event === 'blocked' && reason === 'commit'
  const [first] = await atAll(survivors, 'the survivors', event => isOutcome(event) || isBlock(event))
  const released = atAll(survivors, 'the outcome', isOutcome).then(() => Math.round(performance.now() - killedMs))
  const blocked = isBlock(first)
  if (blocked)
    say(
      style(
        'yellow',
        `stock and payments are blocked: they keep their locks, and wait for ${first.waiting.join(', ')}`,
      ),
    )
  else say(style('green', `stock and payments ${first.event} without ${COORDINATOR}, after ${await released} ms`))

  await coordinator.exited
  const members = [start(stage, protocol, COORDINATOR), ...survivors]
  const [heldMs, ends] = await Promise.all([released, atAll(members, 'the recovery', isOutcome)])
  const others = blocked ? `; only now can the others finish, after ${heldMs} ms` : ' too'
  say(`${COORDINATOR} restarts and ${ends[0].event}s${others}`)
  for (const member of members) member.kill()
  return { protocol, blocked, heldMs, outcomes: Object.fromEntries(NAMES.map((name, i) => [name, ends[i].event])) }
}

function start(stage: DemoStage, protocol: Protocol, name: string): DemoPlayer {
  const group = ['--expect', String(NAMES.length), '--log', join(stage.dir, protocol, name)]
  const member = stage.start(
    name,
    [...group, '--transactions', 'orders', '--participant', '--protocol', protocol],
    protocol,
  )
  member.on('event', ({ event, tx, part }) => {
    if (event === 'commit' || event === 'abort') member.command({ op: 'done', tx })
    if (event === 'prepare' && !(name === COORDINATOR && part === FATAL_ORDER))
      member.command({ op: 'vote', tx, yes: true })
  })
  return member
}
