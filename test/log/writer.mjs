// A process that writes a log until it is killed. It prints the number of each record that is written.
import { openFileLog } from '../../build/src/node/files/file-log.js'

const log = await openFileLog({ dir: process.argv[2], group: 'orders', segmentBytes: 100_000 })
const append = () => {
  const number = log.last + 1
  log.append([{ type: 9, body: [Buffer.from(String(number)), Buffer.alloc(1000)] }], number % 100 === 0)
}
log.start({
  written(upTo) {
    process.stdout.write(`${upTo}\n`)
    setImmediate(append)
  },
  synced() {},
  full() {},
  failed(error) {
    throw error
  },
})
append()
