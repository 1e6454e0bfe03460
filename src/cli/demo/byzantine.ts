import { hash } from 'node:crypto'
import { type FaultProof, verifyProof } from 'tutti'
import { keyPaths, readPublicKeys, writeKeyPairs } from '../key-files.js'
import { styler } from '../terminal.js'
import type { PipeEvent } from './pipe-child.js'
import type { DemoPlayer, DemoScript, DemoStage } from './stage.js'

/** The first name in the alphabet is the first primary. */
const MEMBERS = ['bass', 'cello', 'viola', 'violin']
const [FAULTY] = MEMBERS
/** A busy machine must not replace the primary before it has had its chance to cheat. */
const ROUND_TIMEOUT_MS = 3_000
const ATTEMPTS_MAX = 200
const MESSAGES = 100

const eventsOf = ({ events }: DemoPlayer, name: string): PipeEvent[] => events.filter(({ event }) => event === name)

export const byzantineDemo: DemoScript = async (stage, say) => {
  const style = styler(process.stdout)
  say(`${MEMBERS.join(', ')} keep a ledger. Four members tolerate one liar.`)
  writeKeyPairs(stage.dir, MEMBERS)
  const [faulty, ...honest] = await Promise.all(MEMBERS.map(name => start(stage, name)))

  say(style('bold', `\n${FAULTY} is the primary, which proposes the next entries, and it cheats`))
  say('  It uses its key in two processes, which propose different payments for the\n  same place in the ledger.')
  const proof = await equivocate(stage, [faulty, await start(stage, FAULTY, '--twin')], honest)
  const isProven = verifyProof(proof, readPublicKeys('the keys', stage.dir)[FAULTY])

  say(style('bold', `\nThe others replace the primary, and send ${MESSAGES} messages each`))
  const members = await digests(stage, honest)
  for (const { name, messages, digest } of members)
    say(`  ${name.padEnd(7)} ${messages} messages, digest ${digest.slice(0, 32)}`)

  say(style('bold', `\nThe proof: two statements signed by ${proof.member}`))
  for (const { text, signature } of proof.statements) {
    const [, , , kind, height, round, digest] = text.split(' ')
    say(
      `  ${kind.padEnd(7)} height ${height}, round ${round}, batch ${style('red', digest.slice(0, 12))}  signature ${signature.slice(0, 12)}…`,
    )
  }
  const held = isProven && members.every(({ digest }) => digest === members[0].digest)
  if (held) say(style('green', '\nThe digests are equal. Anyone can verify the proof with the public key.'))
  else say(style('red', isProven ? '\nThe digests differ.' : '\nThe proof is invalid.'))
  return { held, members, proof }
}

async function start(stage: DemoStage, name: string, ...flags: string[]): Promise<DemoPlayer> {
  const keys = ['--key', keyPaths(stage.dir, name)[0], '--members', stage.dir]
  const member = stage.start(name, [
    ...keys,
    ...flags,
    '--expect',
    `${MEMBERS.length}`,
    '--round-timeout-ms',
    `${ROUND_TIMEOUT_MS}`,
  ])
  await stage.until(`${name} to join`, () => eventsOf(member, 'view').length > 0)
  return member
}

/** Makes both twins pay at the same time, until they propose different batches at the same height. */
async function equivocate(stage: DemoStage, twins: DemoPlayer[], honest: DemoPlayer[]): Promise<FaultProof> {
  for (let coin = 1; coin <= ATTEMPTS_MAX; coin++) {
    const id = String(coin)
    for (const [i, twin] of twins.entries()) twin.command({ op: 'send', id, data: `coin ${coin} to ${honest[i].name}` })
    await stage.until('two payments', () => twins.every(({ events }) => events.some(event => event.id === id)))
    if (honest.every(member => eventsOf(member, 'faulty').length > 0)) return eventsOf(honest[0], 'faulty')[0].proof
  }
  throw new Error(`${FAULTY} was replaced as the primary before it could cheat, probably because this machine is busy`)
}

async function digests(
  stage: DemoStage,
  honest: DemoPlayer[],
): Promise<{ name: string; messages: number; digest: string }[]> {
  for (const member of honest) for (let i = 1; i <= MESSAGES; i++) member.command({ op: 'send', data: `entry ${i}` })
  const hasAll = (member: DemoPlayer): boolean =>
    eventsOf(member, 'message').filter(({ from }) => from !== FAULTY).length === honest.length * MESSAGES
  await stage.until('all messages', () => honest.every(hasAll))
  return honest.map(member => {
    const sequence = eventsOf(member, 'message').map(({ index, from, data }) => [index, from, data])
    return { name: member.name, messages: sequence.length, digest: hash('sha256', JSON.stringify(sequence)) }
  })
}
