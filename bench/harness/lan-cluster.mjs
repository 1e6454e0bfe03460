import { Lan } from '../../build/bench/harness/namespaces/lan.js'
import { Workspace } from './workspace.mjs'

const NAMES = ['a', 'b', 'c']

/** Three hosts on a switch, each for one server. */
export class LanCluster extends Workspace {
  lan = Lan.of(NAMES.length)
  servers = NAMES.map((name, i) => ({
    name,
    host: this.lan.hosts[i],
    address: this.lan.address(i),
    dir: `${this.dir}/${name}`,
  }))

  runOn({ launcher }, command) {
    return this.run([...launcher, ...command], { NO_PROXY: '*' })
  }

  /** @param setting  for `ip link set`, at these servers' ports of the switch */
  setPorts(servers, setting) {
    this.lan.switch.sh(...servers.map(({ host }) => `ip link set ${this.lan.portOf(host)} ${setting}`))
  }

  async stop() {
    await super.stop()
    this.lan.remove()
  }
}
