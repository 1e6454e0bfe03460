import { measure } from '../../requests/bystanders.mjs'

export default {
  isSimulated: true,
  roundSeconds: 75,
  settings: { members: 100, idleSeconds: 60 },
  smoke: { members: 13, idleSeconds: 1 },
  columns: { megabytes: 'memory of all members, MB', packets: 'idle packets/s', kilobytes: 'idle traffic, kB/s' },
  method: ({ members, idleSeconds }) =>
    `The same ${members} members go through the rows, with \`votersMax: 5\` and a bus each. Each caller has made 30
    requests. Traffic is that of the whole group in ${idleSeconds} s. Memory includes the simulator's own.`,
  round: measure,
}
