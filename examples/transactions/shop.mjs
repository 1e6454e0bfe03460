import { join } from 'tutti'
import { transactions } from 'tutti/transactions'

// A member that owns a supply of something. In production, each supplier is a process with its own database.
async function supplier(name, supply) {
  const held = new Map()
  const group = await join('shop', { name, expect: 2 })
  const orders = await transactions(group, 'orders', {
    prepare(amount, tx) {
      if (amount > supply) throw new Error(`only ${supply} left`) // votes no
      supply -= amount
      held.set(tx.id, amount)
    },
    commit(tx) {
      held.delete(tx.id)
    },
    abort(tx) {
      supply += held.get(tx.id) ?? 0
      held.delete(tx.id)
    },
  })
  return { group, orders, left: () => supply }
}

const [stock, payments] = await Promise.all([supplier('stock', 10), supplier('payments', 500)])
await stock.orders.waitFor(['payments'])

for (const apples of [2, 3]) {
  try {
    await stock.orders.transaction({ stock: apples, payments: apples * 150 })
    console.log(`sold ${apples} apples`)
  } catch (error) {
    if (error.reason !== 'refused') throw error
    console.log(`${error.by} refused: ${error.cause.message}`)
  }
}

await stock.group.leave()
await payments.group.leave()
console.log(`${stock.left()} apples and ${payments.left()} cents are left`)
