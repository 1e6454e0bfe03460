// Three replicas quote a price, and one of them has an outdated price list.
// They share a process here. In production, each replica runs on its own machine.
import { join } from 'tutti'

const priceLists = { a: { apple: 30 }, b: { apple: 30 }, c: { apple: 25 } }
const replicas = []
for (const [name, prices] of Object.entries(priceLists)) {
  const replica = await join('quotes', { name })
  await replica.answer(request => `${prices[request.text()]} cents`)
  replicas.push(replica)
}

const shop = await join('quotes', { name: 'shop' })
const reply = await shop.call('apple', { answer: 'majority', electorateMin: 3 })
console.log(`an apple costs ${reply.text()}`)

const { disagreed } = await reply.final
console.log(`outvoted: ${disagreed.map(member => member.name)}`)

for (const member of [shop, ...replicas]) await member.leave()
