// Waits until RECEIVERS processes run receive.mjs, and sends them FILE: node send.mjs FILE RECEIVERS
import { createReadStream } from 'node:fs'
import { basename } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { join } from 'tutti'

const [file, receivers] = process.argv.slice(2)
const group = await join('images', { expect: 1 + Number(receivers), partition: 'continue' })
const stream = group.createWriteStream({ name: basename(file) })
try {
  await pipeline(createReadStream(file), stream)
} catch (error) {
  console.error(error.message)
  process.exitCode = 1
} finally {
  for (const { member, state, reason = '' } of stream.receivers) console.log(member.name, state, reason)
  await group.leave()
}
