// A production server that owns one account in a file, and pays the others by transaction until it gets SIGUSR2.
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { transactions } from 'tutti/transactions'
import { record } from './journal.mjs'
import { OPENING_BALANCE } from './money.mjs'
import { group } from './server.mjs'
import { repeat } from './tasks.mjs'

const [name, , names] = process.argv.slice(2)
const file = `account-${name}.json`
const account = existsSync(file) ? JSON.parse(readFileSync(file)) : { balance: OPENING_BALANCE, held: {} }
let isPaying = true
process.on('SIGUSR2', () => {
  isPaying = false
})

function save() {
  writeFileSync(`${file}.new`, JSON.stringify(account))
  renameSync(`${file}.new`, file)
  record('account', { balance: account.balance, held: Object.keys(account.held) })
}

function finish(id, outcome) {
  record('outcome', { id, outcome })
  if (outcome === 'committed') account.balance += account.held[id] ?? 0
  delete account.held[id]
  save()
}

save()
const transfers = await transactions(group, 'transfers', {
  prepare(amount, { id }) {
    account.held[id] = amount
    save()
  },
  commit: ({ id }) => finish(id, 'committed'),
  abort: ({ id }) => finish(id, 'aborted'),
})

let count = 0
for (const payee of names.split(',').filter(each => each !== name)) {
  const task = `transfer to ${payee}`
  repeat(task, 400, async (signal, sinceMs) => {
    if (!isPaying) return
    const [id, amount] = [`${process.env.DRILL_PROCESS} ${++count}`, 1 + (count % 7)]
    await transfers.transaction({ [name]: -amount, [payee]: amount }, { id, signal })
    record('outcome', { id, outcome: 'committed' })
    record('done', { task, sinceMs })
  })
}
