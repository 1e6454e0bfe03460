// A bank of the Byzantine guide, which keeps paying the others. Each account is also in a second index.
import { subscribe } from 'node:diagnostics_channel'
import { readFileSync } from 'node:fs'
import { join } from 'tutti'
import { note, record, watch } from './journal.mjs'
import { OPENING_BALANCE } from './money.mjs'
import { repeat } from './tasks.mjs'

/** So that snapshots fall due within a run. */
const MEMO = '0123456789'.repeat(200)

const [name, , names] = process.argv.slice(2)
const BANKS = names.split(',')
subscribe('tutti:waiting', ({ waiting: { call, reason, remedy } }) => note(`waiting ${call} ${reason}: ${remedy}`))

const group = await join('ledger', {
  secret: false,
  name,
  byzantine: {
    key: readFileSync(`keys/${name}.key`),
    members: Object.fromEntries(BANKS.map(bank => [bank, readFileSync(`keys/${bank}.pub`)])),
  },
  log: { dir: `data/${name}` },
  receive: false,
})
watch(group)
group.on('faulty', ({ member }) => record('conviction', { member: member.name }))

const ledger = await group.replicate('accounts', {
  initial() {
    const accounts = BANKS.map(bank => ({ bank, balance: OPENING_BALANCE, payments: 0 }))
    return { accounts, byBank: Object.fromEntries(accounts.map(account => [account.bank, account])) }
  },
  apply({ byBank }, { to, amount }, { from, reply }) {
    const payer = byBank[from.name]
    reply(++payer.payments)
    if (amount > payer.balance) return
    payer.balance -= amount
    byBank[to].balance += amount
  },
})
const column = field => Object.fromEntries(ledger.state.accounts.map(account => [account.bank, account[field]]))
ledger.on('change', (_, { version }) => record('books', { version, balances: column('balance') }))

let payments = 0
repeat('payment', 250, async (signal, sinceMs) => {
  const payment = { to: BANKS[++payments % BANKS.length], amount: 1 + (payments % 7), memo: MEMO }
  record('attempt', { key: name })
  record('write', { key: name, sinceMs, count: await ledger.send(payment, { signal }) })
  record('read', { sinceMs, counts: column('payments'), damaged: [] })
  record('done', { task: 'payment', sinceMs })
})
