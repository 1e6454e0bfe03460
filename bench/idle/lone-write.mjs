// Counts the datagrams of a lone durable write among three servers with `peers`. It reads the kernel's counter, so it
// runs in a network namespace of its own.
import { execFileSync, spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { setTimeout as delay } from 'node:timers/promises'
import { join } from 'tutti'
import { ReplicatedMap } from 'tutti/map'

const PORTS = [7_500, 7_600, 7_700]
const WRITES = 30
const INTERVAL_MS = 330

if (process.argv[2] !== '--isolated') {
  const command = ['-rn', process.execPath, process.argv[1], '--isolated']
  const { status, error } = spawnSync('unshare', command, { stdio: 'inherit' })
  if (error) throw error
  process.exit(status ?? 1)
}
execFileSync('ip', ['link', 'set', 'lo', 'up'])

const sent = () => Number(/^Udp: \d+ \d+ \d+ (\d+)/m.exec(readFileSync('/proc/net/snmp', 'utf8'))[1])

/** The datagrams in an interval that begins with `act`. */
async function datagramsOf(act) {
  const before = sent()
  for (let i = 0; i < WRITES; i++) await Promise.all([act(i), delay(INTERVAL_MS)])
  return (sent() - before) / WRITES
}

const dir = mkdtempSync(`${tmpdir()}/tutti-lone-write-`)
try {
  const peers = PORTS.map(port => `127.0.0.1:${port}`)
  const options = { interface: '127.0.0.1', peers, servers: 3, confirm: 'majority', waiting() {} }
  const groups = await Promise.all(
    PORTS.map(port => join('lone-write', { ...options, port, name: `s${port}`, log: { dir: `${dir}/${port}` } })),
  )
  const maps = await Promise.all(groups.map(group => ReplicatedMap.open(group, 'data')))
  await delay(3_000)
  const idle = await datagramsOf(() => {})
  for (const [rank, writer] of ['the sequencer', 'another server'].entries()) {
    const map = maps[groups.findIndex(({ self, view }) => self.name === view.members[rank].name)]
    const datagrams = await datagramsOf(i => map.set('key', i))
    console.log(`a write at ${writer}: ${(datagrams - idle).toFixed(1)} datagrams beyond the idle traffic`)
  }
  await Promise.all(groups.map(group => group.leave()))
} finally {
  rmSync(dir, { recursive: true, force: true })
}
