// One of four banks that keep a common ledger. Start it with: node ledger.mjs NAME
import { readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { join } from 'tutti'

const BANKS = ['north', 'east', 'south', 'west']
const [name] = process.argv.slice(2)

const group = await join('ledger', {
  name,
  byzantine: {
    key: readFileSync(`keys/${name}.key`),
    members: Object.fromEntries(BANKS.map(bank => [bank, readFileSync(`keys/${bank}.pub`)])),
  },
  log: { dir: `data/${name}` },
  receive: false, // This program reads no ordinary messages.
})
group.on('faulty', ({ member, proof }) => console.log(`${member.name} cheats: ${JSON.stringify(proof)}`))

const accounts = await group.replicate('accounts', {
  initial: () => Object.fromEntries(BANKS.map(bank => [bank, 100])),
  // A faulty bank can send any change, but only under its own name, so `from` can be trusted.
  // `apply` does not read BANKS: that list can differ between banks while members are added or removed.
  apply(balances, { to, amount }, { from }) {
    balances[from.name] ??= 0 // A new bank opens its account with its first change.
    const isCovered = Number.isInteger(amount) && amount > 0 && amount <= balances[from.name]
    if (!isCovered || !Object.hasOwn(balances, to)) return
    balances[from.name] -= amount
    balances[to] += amount
  },
})
const textOf = ([bank, balance]) => `${bank} ${balance}`
const show = () => console.log(Object.entries(accounts.state).map(textOf).join(', '))
accounts.on('change', show).on('replaced', show)
show()

for await (const line of createInterface(process.stdin)) {
  const [to, amount] = line.split(' ')
  await accounts.send({ to, amount: Number(amount) })
}
await group.leave()
