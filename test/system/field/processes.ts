import { writeFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { run } from '../../../bench/harness/namespaces/namespace.js'
import { WITHOUT_KOFFI } from '../lab/member.js'
import type { Scenario } from './scenario.js'

const CLOCK_SOURCE = fileURLToPath(new URL('programs/clock.c', import.meta.url))
const DAY_SECONDS = 86_400

const clusterWorkers = [[], WITHOUT_KOFFI].map(
  (through): Scenario => ({
    name: `workers of node:cluster are members${through.length > 0 ? ', without koffi' : ''}`,
    seconds: 5,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const cluster = lab.program(host, 'cluster', 'cluster.mjs', {}, through)
      const received = ['w1 at w1', 'w1 at w2', 'w2 at w1', 'w2 at w2']
      await cluster.eventually('has two workers that receive each other', () =>
        received.every(data => cluster.hasDelivered(data)),
      )
      await lab.keepView([cluster], 2)
    },
  }),
)

/** The process around a member: its clock, its rights, its limits and its threads. */
export const processes: Scenario[] = [
  ...clusterWorkers,
  {
    name: 'a member does not depend on the wall clock',
    needs: ['cc'],
    seconds: 8,
    inFull: false,
    async play(lab) {
      const library = `${lab.folder}/clock.so`
      const shift = `${lab.folder}/clock-shift`
      run('cc', '-shared', '-fPIC', '-O1', '-o', library, CLOCK_SOURCE)
      writeFileSync(shift, '0')
      const { hosts } = lab.lan(2)
      const through = ['env', `LD_PRELOAD=${library}`, `CLOCK_SHIFT=${shift}`]
      const members = [lab.member(hosts[0], 'x'), lab.member(hosts[1], 'y', [], { through })]
      await lab.inOneView(members)
      await members[0].seesVoters()
      for (const days of [-1, 2]) {
        writeFileSync(shift, String(days * DAY_SECONDS))
        await lab.keepView(members, 2)
        members[1].command({ op: 'send', data: `day ${days}`, order: 'total', safe: true })
        await members[0].delivers(`day ${days}`)
      }
    },
  },
  {
    // A member needs descriptors for its probes when another one has failed.
    name: 'members start with 128 file descriptors, and work with 64',
    needs: ['prlimit'],
    seconds: 6,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      // Node.js opens about a hundred modules at once while it starts.
      const through = ['sh', '-c', 'ulimit -n 128; exec "$0" "$@"']
      const members = Array.from({ length: 8 }, (_, i) => lab.member(host, `m${i}`, [], { through }))
      await lab.inOneView(members)
      for (const { pid } of members) host.sh(`prlimit --pid ${pid} --nofile=64`)
      await members[0].seesVoters()
      members[7].kill('SIGKILL')
      await lab.inOneView(members.slice(0, 7))
    },
  },
  {
    // The second member has a smaller receive buffer, because only root may exceed net.core.rmem_max.
    name: 'root and another user share a host',
    needs: ['setpriv'],
    seconds: 3,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const through = [
        'setpriv',
        '--reuid=65534',
        '--regid=65534',
        '--clear-groups',
        '--inh-caps=-all',
        '--bounding-set=-all',
      ]
      const members = [lab.member(host, 'root'), lab.member(host, 'nobody', [], { through })]
      await lab.inOneView(members)
      const large = 'x'.repeat(500_000)
      members[0].command({ op: 'send', data: large })
      await members[1].delivers(large)
    },
  },
  {
    name: 'worker threads may end, throw and leave',
    seconds: 10,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const code = await lab.program(host, 'main', 'workers.mjs').ends(60)
      if (code !== 0) throw new Error(`exit code ${code}`)
    },
  },
  {
    name: 'a process without a listener for errors survives a network failure',
    seconds: 8,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(2)
      const x = lab.member(hosts[0], 'x')
      // The senior of two continues alone; the junior one would wait.
      await x.sees(1)
      const y = lab.program(hosts[1], 'y', 'member.mjs')
      await lab.inOneView([x, y])
      hosts[1].sh('ip link set eth0 down')
      await x.sees(1)
      hosts[1].sh('ip link set eth0 up', 'ip route replace default via 10.77.0.254')
      await lab.inOneView([x, y])
    },
  },
]
