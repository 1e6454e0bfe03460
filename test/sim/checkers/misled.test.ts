import { expect, it } from 'vitest'
import { paxosAgreement } from '../../../src/sim/checkers/paxos-agreement.js'
import { quorumConfirms } from '../../../src/sim/checkers/quorum-confirms.js'
import { safe } from '../../../src/sim/checkers/safe.js'
import { termination } from '../../../src/sim/checkers/termination.js'
import { judgeOf } from './judge.js'

/** What a rejecting firewall excuses, and what it does not. */

const MISLED = 'b is misled in 1'
const split = (servers: number, inFirst: string, later = '') => `
  a starts${servers ? ` as one of ${servers}` : ''}
  b starts${servers ? ` as one of ${servers}` : ''}
  a sees 1: a b
  b sees 1: a b
  ${inFirst}
  a sees 2: a
  b sees 2 of y: b
  ${later}`
const confirms = (who: string, view: number) => `
  ${who} sends one safely as 1
  ${who} delivers one from ${who} in ${view} at the close
  ${who} packed 1 in ${view}`

// biome-ignore format: one case a line
it.each([
  ['one of three confirms', quorumConfirms, split(3, '', confirms('a', 2)), 1],
  ['the senior of two confirms', quorumConfirms, split(2, MISLED, confirms('a', 2)), 0],
  ['the misled junior of two confirms', quorumConfirms, split(2, MISLED, confirms('b', 2)), 1],
  ['it confirms after a majority has returned', quorumConfirms, split(2, MISLED, `b sees 3 of y: b c\nb sees 4 of y: b${confirms('b', 4)}`), 0],
  ['a misled server confirms at the close', safe, split(2, MISLED + confirms('b', 1)), 1],
  ['a misled member without `servers` does', safe, split(0, MISLED + confirms('b', 1)), 0],
  ['a survivor does without a firewall', safe, split(0, confirms('b', 1)), 1],
  ["the others lack a misled survivor's message", termination, split(0, MISLED + confirms('b', 1)), 0],
  ['they do after a firewall in another view', termination, split(0, `b is misled in 0${confirms('b', 1)}`), 1],
  ['misled survivors begin a lineage', paxosAgreement, `${MISLED}\na decides X\nb decides Y for 1 survivors`, 0],
  ['survivors do without a firewall', paxosAgreement, 'a decides X\nb decides Y for 1 survivors', 1],
  ['a lineage has two successors behind a firewall', paxosAgreement, `${MISLED}\na decides X\nb decides Y`, 1],
])('%s', (_, checker, text, findings) => expect(judgeOf(checker)(text)).toHaveLength(findings))
