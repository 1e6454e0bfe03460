// Stores each stream that send.mjs sends under the path FILE: node receive.mjs FILE
import { randomUUID } from 'node:crypto'
import { createWriteStream } from 'node:fs'
import { rename, rm } from 'node:fs/promises'
import { pipeline } from 'node:stream/promises'
import { join } from 'tutti'

const [file] = process.argv.slice(2)
const group = await join('images', { partition: 'continue', leaveOn: ['SIGINT', 'SIGTERM'] })
group.on('stream', stream => stream.waitUntil(store(stream)).catch(error => console.error(error.message)))
console.log(`${group.self.name} waits for an image`)

async function store(stream) {
  // A stream can fail halfway, so the file gets its name only when it is complete.
  const part = `${file}.${randomUUID()}.part`
  try {
    await pipeline(stream, createWriteStream(part, { flush: true }))
    await rename(part, file)
    console.log(`stored ${stream.meta.name} from ${stream.from.name}`)
  } finally {
    await rm(part, { force: true })
  }
}
