// A server that changes the state machine `seats` once.
import { join } from 'tutti'

const group = await join('shop', { name: 'web-506eaf', servers: 3 })
const seats = await group.replicate('seats', { initial: () => 100, apply: (free, count) => free - count })
await seats.send(1)
console.log('sold')
