// With a URL, a participant with that database. Without one, a caller that transfers money until it gets a message.
import { join } from 'tutti'
import { postgres } from 'tutti/postgresql'
import { transactions } from 'tutti/transactions'

const { url, protocol, ...options } = JSON.parse(process.argv[2])
const EXPECTED = ['ERR_TUTTI_TRANSACTION', 'ERR_TUTTI_NOT_MEMBER', 'ERR_TUTTI_FATE_UNKNOWN']
let isCalling = url === undefined
process.on('disconnect', () => process.exit())
process.on('message', () => {
  isCalling = false
})

async function book(client, { account, cents }, { id }) {
  await client.query('UPDATE accounts SET cents = cents + $2 WHERE name = $1', [account, cents])
  await client.query('INSERT INTO bookings VALUES ($1)', [id])
}

const group = await join('bank', {
  ...options,
  interface: '127.0.0.1',
  expect: 3,
  failureTimeoutMs: 5_000,
  waiting() {},
})
const transfers = await transactions(group, 'transfers', url && postgres(url, book), { protocol })

async function call(from, to, cents) {
  while (isCalling) {
    await transfers.waitFor(['east', 'west'])
    try {
      process.send(
        (await transfers.transaction({ east: { account: from, cents: -cents }, west: { account: to, cents } })).id,
      )
    } catch (error) {
      if (!EXPECTED.includes(error.code)) throw error
    }
  }
}

// Transfers between the same accounts would deadlock if the databases locked their rows in different orders.
await Promise.all([call('ann', 'bob', 7), call('ann', 'bob', -5), call('bob', 'ann', 3), call('bob', 'ann', -2)])
if (url === undefined) process.send(null)
