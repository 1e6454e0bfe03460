// A cluster worker opens the log in argv[2] and is disconnected. The primary prints what happens when it opens the log too.
import cluster from 'node:cluster'
import { once } from 'node:events'
import { openFileLog } from 'tutti/log'

const open = () => openFileLog({ dir: process.argv[2], group: 'orders' })

if (cluster.isPrimary) {
  const attempt = () =>
    open().then(
      log => log.close().then(() => 'opened'),
      ({ code }) => code,
    )
  const worker = cluster.fork()
  await once(worker, 'message')
  await once(worker.disconnect(), 'disconnect')
  console.log(await attempt())
  worker.process.kill('SIGKILL')
  await once(worker, 'exit')
  console.log(await attempt())
} else {
  const log = await open()
  setTimeout(() => log.close(), 60_000)
  process.send('open')
}
