/**
 * Runs the cues of a live show on three machines. Any of them can start the next cue. One controls the lights and the
 * sound, and if it fails, another goes on with the same cue. README.md in this folder says how to start it.
 */
import { createInterface } from 'node:readline/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const CUE_SHEET = ['House lights out', 'Overture', 'Curtain up, warm front light', 'Thunder and lightning', 'Blackout']

const group = await join('show', {
  name: process.argv[2],
  servers: 3, // only a majority has a leader, so two machines never control the lights at once
  secret: process.env.TUTTI_SECRET, // without a secret, the group stays on this machine
  leaveOn: ['SIGINT'],
  waiting: ({ remedy }) => console.log(`waiting: ${remedy}`),
})
const report = error => console.error(error.message)
group.on('view', ({ members }) => console.log(`machines: ${members.map(({ name }) => name).join(', ')}`))
group.on('error', report)

/** The text of each cue, by its number. */
const cues = await ReplicatedMap.open(group, 'cues')
/** `now` is the running cue (0: none yet), with the seconds since it began. */
const stage = await ReplicatedMap.open(group, 'stage')

// A machine that comes back during the show finds these entries in place, so `add` changes nothing.
for (const [i, text] of CUE_SHEET.entries()) await cues.add(String(i + 1), text)
await stage.add('now', { cue: 0, seconds: 0 })

const leads = () => group.leader?.incarnation === group.self.incarnation
const textOf = cue => (cue === 0 ? 'ready' : `cue ${cue}: ${cues.get(String(cue)) ?? 'not in the cue sheet'}`)

/** Names the running cue, and the machine that controls it. */
function show() {
  const { cue, seconds } = stage.get('now')
  console.log(`${textOf(cue)} (${seconds} s, run by ${group.leader?.name ?? 'no machine'})`)
}

/** Sets the lights and the sound if this machine controls the show. A real show sends MIDI, OSC or DMX here. */
function play() {
  const { cue } = stage.get('now')
  if (leads()) console.log(`  lights and sound here: ${cues.get(String(cue)) ?? 'off'}`)
}

async function obey(line) {
  const { cue } = stage.get('now')
  const [, number, text] = /^(\d+) (.+)$/.exec(line) ?? []
  // Without a deadline, a cue that is called while a cable is out would start when the cable is back.
  const deadline = { signal: AbortSignal.timeout(1_000) }
  // `go` writes the cue's number, so two people who type it at the same moment start one cue, not two.
  if (line === 'go') await stage.set('now', { cue: cue + 1, seconds: 0 }, deadline)
  else if (line === 'back') await stage.set('now', { cue: Math.max(cue - 1, 0), seconds: 0 }, deadline)
  else if (line === 'stop') await stage.set('now', { cue: 0, seconds: 0 }, deadline)
  else if (number !== undefined) await cues.set(number, text, deadline)
  else console.log('type go, back or stop, or a number and a text to change that cue: 4 Thunder without lightning')
}

/** The machine that controls the show counts the seconds for all. */
function tick() {
  if (leads()) stage.update('now', now => ({ cue: now.cue, seconds: now.seconds + 1 })).catch(report)
}

stage.on('change', (_, now) => {
  if (now.seconds % 5 === 0) show()
  if (now.seconds === 0) play()
})
cues.on('change', (number, text, from) => console.log(`${from.name} has changed cue ${number}: ${text}`))
group.on('leader', () => {
  show()
  // A machine that takes over sets the lights again.
  play()
})
show()
play()
setInterval(tick, 1_000).unref()
const unheard = error =>
  error.code === 'ERR_TUTTI_ABORTED' ? console.log('this machine has no contact with the others') : report(error)
for await (const line of createInterface({ input: process.stdin })) await obey(line.trim()).catch(unheard)
await group.leave()
