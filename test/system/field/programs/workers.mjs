// Worker threads join the group of the main thread and send. One is terminated, one throws, and one leaves, three times over.
import { once } from 'node:events'
import { isMainThread, parentPort, Worker, workerData } from 'node:worker_threads'
import { join } from 'tutti'

const ROUNDS = 3
const SEND_MS = 5
const group = await join('lab', { name: isMainThread ? 'main' : workerData, secret: process.env.TUTTI_SECRET ?? false })
group.on('message', () => {})

async function until(size) {
  while (group.view.members.length !== size) await once(group, 'view')
}

async function play(round) {
  const [terminated, throwing, leaving] = ['a', 'b', 'c'].map(
    letter => new Worker(new URL(import.meta.url), { workerData: `${letter}${round}` }),
  )
  const thrown = once(throwing, 'error')
  await until(4)
  throwing.postMessage('throw')
  leaving.postMessage('leave')
  await Promise.all([terminated.terminate(), thrown, once(leaving, 'exit')])
  await until(1)
}

if (isMainThread) {
  for (let round = 0; round < ROUNDS; round++) await play(round)
  await group.leave()
} else {
  const timer = setInterval(() => group.offer(new Uint8Array(5_000)), SEND_MS)
  parentPort.once('message', async command => {
    if (command === 'throw') throw new Error('on purpose')
    clearInterval(timer)
    await group.leave()
  })
}
