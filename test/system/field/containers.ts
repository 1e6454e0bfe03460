import type { Scenario } from './scenario.js'

/** In a container, the application is process 1. */
const OWN_PROCESSES = ['unshare', '--pid', '--fork', '--kill-child', '--mount-proc']

/** Containers: their names, their rights and their standard input. */
export const containers: Scenario[] = [
  {
    // A scaled service with a fixed `hostname`.
    name: 'containers with one host name get different default names',
    seconds: 3,
    inFull: true,
    async play(lab) {
      const { hosts } = lab.lan(2)
      const through = [...OWN_PROCESSES, '--uts', 'sh', '-c', 'hostname worker; exec "$0" "$@"']
      await lab.inOneView(hosts.map((host, i) => lab.unnamed(host, `container ${i + 1}`, through)))
    },
  },
  {
    name: 'containers on the network of their host get different default names',
    seconds: 3,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      await lab.inOneView([1, 2].map(i => lab.unnamed(host, `container ${i}`, OWN_PROCESSES)))
    },
  },
  {
    // systemd, or `docker run` without -i.
    name: 'a member without standard input stays with --stay',
    seconds: 5,
    inFull: true,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const x = lab.member(host, 'x')
      const y = lab.member(host, 'y', ['--stay'], { through: ['sh', '-c', 'exec "$0" "$@" </dev/null'] })
      await lab.inOneView([x, y])
      await x.reaches(y)
      y.kill('SIGTERM')
      const code = await y.ends()
      if (code !== 0) throw new Error(`exit code ${code} after SIGTERM`)
    },
  },
  {
    name: 'a member works with a read-only file system, and without rights and a home',
    needs: ['setpriv'],
    seconds: 4,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const lock = 'mount --bind / /; mount -o remount,bind,ro /'
      const user = 'setpriv --reuid=65534 --regid=65534 --clear-groups env -i LC_ALL=tr_TR.UTF-8 HOME=/nonexistent'
      const secret = process.env.TUTTI_SECRET === undefined ? '' : 'TUTTI_SECRET="$TUTTI_SECRET"'
      const hardened = ['unshare', '--mount', 'sh', '-ec', `${lock}; exec ${user} ${secret} "$0" "$@"`]
      const x = lab.member(host, 'x')
      await lab.inOneView([x, lab.member(host, 'y', [], { through: hardened })])
    },
  },
  {
    name: 'a member works without /proc',
    seconds: 3,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const through = ['unshare', '--mount', 'sh', '-ec', 'mount -t tmpfs none /proc; exec "$0" "$@"']
      await lab.inOneView([lab.member(host, 'x'), lab.member(host, 'y', [], { through })])
    },
  },
]
