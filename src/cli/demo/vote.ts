import { styler } from '../terminal.js'
import type { PipeEvent } from './pipe-child.js'
import type { DemoPlayer, DemoScript, DemoStage } from './stage.js'

const REPLICAS = ['violin', 'viola', 'cello']
const [CALLER, VICTIM, FAULTY] = REPLICAS
const NO_MAJORITY = 'ERR_TUTTI_NO_MAJORITY'
const REQUEST = '4195835 / 3145727'

interface Vote {
  readonly value?: string
  readonly outvoted?: string
  readonly error?: string
  readonly answers: readonly { readonly from: string; readonly data: string }[]
}

/** The faulty replica is off by 256 in the dividend, as the first Pentium was for this division. */
function divide(request: string, isFaulty: boolean): string {
  const [dividend, divisor] = request.split('/').map(Number)
  return ((isFaulty ? dividend - 256 : dividend) / divisor).toFixed(6)
}

export const voteDemo: DemoScript = async (stage, say) => {
  const style = styler(process.stdout)
  say(`Three replicas compute ${REQUEST}. ${FAULTY} divides incorrectly.`)
  const [caller, victim] = await Promise.all(REPLICAS.map(name => startReplica(stage, name)))
  const call = (id: string, options: object): Promise<PipeEvent> => {
    caller.command({ op: 'call', id, data: REQUEST, ...options })
    return stage.until('the result of a call', () => caller.events.find(event => event.id === id))
  }
  const show = (answers: readonly PipeEvent[], noteOf: (name: string) => string = () => ''): void => {
    for (const name of REPLICAS) {
      const value = answers.find(({ from }) => from === name)?.data ?? 'no answer'
      say(`  ${name.padEnd(7)} ${value.padEnd(9)} ${noteOf(name)}`.trimEnd())
    }
  }
  const vote = async (id: string): Promise<Vote> => {
    const { code, message, answers = [], data, index, agreed } = await call(id, { electorateMin: REPLICAS.length })
    if (code !== undefined) {
      show(answers)
      say(`  ${style('yellow', code)}${code === NO_MAJORITY ? ': no value has 2 of the 3 votes' : `: ${message}`}`)
      return { error: code, answers }
    }
    const isDissent = (event: PipeEvent): boolean => event.event === 'dissent' && event.index === index
    const { from, data: wrong } = await stage.until('the last answer', () => caller.events.find(isDissent))
    const all = [...agreed.map((name: string) => ({ from: name, data })), { from, data: wrong }]
    show(all, name => (name === from ? style('red', 'outvoted') : ''))
    say(`  result: ${style('green', data)}, from ${agreed.join(' and ')}`)
    return { value: data, outvoted: from, answers: all }
  }
  const latestView = () => caller.events.findLast(({ event }) => event === 'view').members
  const untilVoters = (count: number) =>
    stage.until(
      'the next view',
      () => latestView().length === count && latestView().every(({ voter }: PipeEvent) => voter),
    )

  await untilVoters(REPLICAS.length)
  caller.narrateViews(line => say(style('cyan', `  ${line}`)))
  say(style('bold', `\n${CALLER} calls all replicas, and waits for every answer`))
  const { answers = [] } = await call('all', { answer: 'all' })
  show(answers)
  say(style('bold', `\n${CALLER} calls all replicas, and takes the answer of the majority`))
  const masked = await vote('masked')

  say(style('bold', `\n${VICTIM} is killed (kill -9). With two faulty replicas, the call must fail`))
  victim.kill()
  await victim.exited
  await untilVoters(REPLICAS.length - 1)
  const crashed = await vote('crashed')

  say(style('bold', `\n${VICTIM} starts again`))
  await startReplica(stage, VICTIM)
  await untilVoters(REPLICAS.length)
  const restarted = await vote('restarted')

  const held =
    [masked, restarted].every(({ value, outvoted }) => value === divide(REQUEST, false) && outvoted === FAULTY) &&
    crashed.error === NO_MAJORITY
  say(held ? style('green', '\nThe wrong answer never won.') : style('red', '\nA vote had an unexpected result.'))
  return { held, answers, masked, crashed, restarted }
}

async function startReplica(stage: DemoStage, name: string): Promise<DemoPlayer> {
  const replica = stage.start(name, ['--answer', '--expect', String(REPLICAS.length)])
  replica.on('event', ({ event, request, data }) => {
    if (event === 'call') replica.command({ op: 'answer', request, data: divide(data, name === FAULTY) })
  })
  await stage.until(`${name} to join`, () => replica.events.some(({ event }) => event === 'answering'))
  return replica
}
