import { Command } from 'commander'
import { styler } from '../terminal.js'
import type { PipeEvent } from './pipe-child.js'
import { type Player, Stage } from './stage.js'

const REPLICAS = ['violin', 'viola', 'cello']
const [CALLER, VICTIM, FAULTY] = REPLICAS
const REQUEST = '4195835 / 3145727'

/** The faulty replica is off by 256 in the dividend, as the first Pentium was for this division. */
function divide(request: string, isFaulty: boolean): string {
  const [dividend, divisor] = request.split('/').map(Number)
  return ((isFaulty ? dividend - 256 : dividend) / divisor).toFixed(6)
}

export function voteDemo(): Command {
  return new Command('vote')
    .description('three processes answer a call, and the one that is wrong is outvoted')
    .option('--json', 'print only one JSON object, at the end')
    .action(({ json = false }: { json?: boolean }) => Stage.run(stage => perform(stage, json)))
}

async function perform(stage: Stage, isJson: boolean): Promise<boolean> {
  const style = styler(process.stdout)
  const say = (line: string): unknown => isJson || process.stdout.write(`${line}\n`)
  say(`Three replicas compute ${REQUEST}. ${FAULTY} has a faulty divider.`)
  const [caller, victim] = await Promise.all(REPLICAS.map(name => startReplica(stage, name)))
  const call = (id: string, options: object): Promise<PipeEvent> => {
    caller.command({ op: 'call', id, data: REQUEST, ...options })
    return stage.until('the result of a call', () => caller.events.find(event => event.id === id))
  }
  const vote = async (title: string): Promise<{ value?: string; outvoted?: string; error?: string }> => {
    say(style('bold', `\n${title}`))
    const { code, message, data, index, agreed } = await call(title, { electorateMin: REPLICAS.length })
    if (code !== undefined) {
      say(`  ${style('yellow', code)}: ${message}`)
      return { error: code }
    }
    const isDissent = (event: PipeEvent): boolean => event.event === 'dissent' && event.index === index
    const dissent = await stage.until('the last answer', () => caller.events.find(isDissent))
    say(
      `  ${style('green', data)} from ${agreed.join(' and ')}; outvoted: ${dissent.from} with ${style('red', dissent.data)}`,
    )
    return { value: data, outvoted: dissent.from }
  }

  say(style('bold', `\n${CALLER} calls for all answers`))
  const { answers = [] } = await call('all', { answer: 'all' })
  for (const { from, data } of answers) say(`  ${from.padEnd(7)} ${data}`)
  const masked = await vote(`${CALLER} calls for a majority`)
  victim.kill()
  await victim.exited
  const crashed = await vote(`${VICTIM} is killed (kill -9): two faults are one too many, so the call fails`)
  await startReplica(stage, VICTIM)
  const restarted = await vote(`${VICTIM} starts again`)

  const held =
    [masked, restarted].every(({ value, outvoted }) => value === divide(REQUEST, false) && outvoted === FAULTY) &&
    crashed.error === 'ERR_TUTTI_NO_MAJORITY'
  say(held ? style('green', '\nThe wrong answer never won.') : style('red', '\nA vote had an unexpected result.'))
  if (isJson) process.stdout.write(`${JSON.stringify({ held, answers, masked, crashed, restarted })}\n`)
  return held
}

async function startReplica(stage: Stage, name: string): Promise<Player> {
  const replica = stage.start(name, ['--answer', '--expect', String(REPLICAS.length)])
  replica.on('event', ({ event, request, data }) => {
    if (event === 'call') replica.command({ op: 'answer', request, data: divide(data, name === FAULTY) })
  })
  await stage.until(`${name} to join`, () => replica.events.some(({ event }) => event === 'answering'))
  return replica
}
