// A bank with its own database. Start it with: DATABASE_URL=postgres://localhost/east node bank.mjs east
import { createInterface } from 'node:readline'
import { join } from 'tutti'
import { postgres } from 'tutti/postgresql'
import { transactions } from 'tutti/transactions'

const name = process.argv[2]
const database = postgres(process.env.DATABASE_URL, async (client, { account, cents }) => {
  const { rowCount } = await client.query('UPDATE accounts SET cents = cents + $2 WHERE name = $1', [account, cents])
  if (rowCount === 0) throw new Error(`no account ${account}`)
})

const group = await join('bank', { name, servers: 3, log: { dir: `log-${name}` } })
const transfers = await transactions(group, 'transfers', database)
await transfers.waitFor(['east', 'west'])
console.log('type an account in east, one in west, and an amount')

for await (const line of createInterface(process.stdin)) {
  const [from, to, cents] = line.split(' ')
  await transfers
    .transaction({ east: { account: from, cents: -cents }, west: { account: to, cents: +cents } })
    .then(({ id }) => console.log(`committed ${id}`))
    .catch(error => console.log(error.message))
}

await group.leave()
await database.close()
