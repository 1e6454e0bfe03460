// Waits until RECEIVERS processes run receive.mjs, and sends them FILE: node send.mjs FILE RECEIVERS
import { createReadStream } from 'node:fs'
import { basename } from 'node:path'
import { pipeline } from 'node:stream/promises'
import { join } from 'tutti'

const [file, receivers] = process.argv.slice(2)
const group = await join('images', { expect: 1 + Number(receivers), partition: 'continue' })
try {
  const stream = group.createWriteStream({ name: basename(file) })
  await pipeline(createReadStream(file), stream)
  for (const { member, state, reason = '' } of stream.receivers) console.log(member.name, state, reason)
  if (stream.receivers.some(({ state }) => state !== 'done')) process.exitCode = 1
} finally {
  await group.leave()
}
