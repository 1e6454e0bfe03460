import { at, type Finding } from '../../../../campaigns/cluster/checker.js'
import { type DrillHistory, type Entry, memberOf } from '../history.js'
import { OPENING_BALANCE } from '../programs/money.mjs'

/** All banks have the same balances after the same payments. */
export function* equalBooks(history: DrillHistory): Generator<Finding> {
  const firsts = new Map<number, Entry<'books'>>()
  for (const books of history.all('books')) {
    const first = firsts.get(books.version) ?? books
    firsts.set(books.version, first)
    const [own, other] = [books, first].map(({ balances }) => JSON.stringify(balances))
    if (own !== other) yield { process: books.process, what: `had ${own} ${at(books)}, and ${first.process} ${other}` }
  }
}

/** The caller and all participants of a transaction learn the same outcome. */
export function* oneOutcome(history: DrillHistory): Generator<Finding> {
  const firsts = new Map<string, Entry<'outcome'>>()
  for (const entry of history.all('outcome')) {
    const { process, id, outcome } = entry
    const first = firsts.get(id) ?? entry
    firsts.set(id, first)
    if (outcome !== first.outcome)
      yield { process, what: `${outcome} ${id} ${at(entry)}, which ${first.process} had ${first.outcome}` }
  }
}

/** After a run that has reached its end, no part is held, and the accounts have as much money as at the start. */
export function* conservedMoney(history: DrillHistory): Generator<Finding> {
  if (history.all('end').length === 0) return
  const accounts = [...new Map(history.all('account').map(entry => [memberOf(entry.process), entry])).values()]
  for (const { process, held } of accounts) if (held.length > 0) yield { process, what: `still holds ${held}` }
  const gain = accounts.reduce((sum, { balance }) => sum + balance - OPENING_BALANCE, 0)
  if (gain !== 0) yield { process: 'the accounts', what: `have gained ${gain} in all` }
}

/** All banks are honest. Only a vote that a log has lost without a trace can convict one. */
export function* noConviction(history: DrillHistory): Generator<Finding<'vote lost with the end of a log'>> {
  for (const entry of history.all('conviction')) {
    const hasLostEnd = history
      .faultsDuring(0, entry.atMs)
      .some(fault => fault.kind === 'damage' && fault.damage === 'truncated' && fault.members[0] === entry.member)
    yield hasLostEnd
      ? 'vote lost with the end of a log'
      : { process: entry.process, what: `convicted ${entry.member} ${at(entry)}` }
  }
}
