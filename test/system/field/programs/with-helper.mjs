// A member with a fixed port that starts a helper process and is then killed. The helper ends with its host.
import { spawn } from 'node:child_process'
import { join } from 'tutti'

const group = await join('lab', {
  name: 'x',
  peers: ['10.77.0.1:7475', '10.77.0.2:7475'],
  secret: process.env.TUTTI_SECRET ?? false,
})
spawn('sleep', ['60'], { detached: true, stdio: 'ignore' }).unref()
process.stdout.write(`${JSON.stringify({ event: 'view', members: group.view.members })}\n`, () => {
  process.kill(process.pid, 'SIGKILL')
})
