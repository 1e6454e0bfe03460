import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Forked } from '../../build/bench/harness/forked.js'
import { LanCluster } from '../harness/lan-cluster.mjs'

const CLIENT = new URL('../stores/client.mjs', import.meta.url)
const DELAY_LINE = fileURLToPath(new URL('delay-line.mjs', import.meta.url))
const DELAY_PORTS = [9000, 9001, 9002]
const START_MS_MAX = 60_000

/** Three hosts with a server of one system and its client. A second switch lies behind a line with a delay. */
export class MajorityCluster extends LanCluster {
  async start({ library, command, optionsOf }, settings) {
    await this.#addDelayLine(settings.delayMs)
    for (const server of this.servers) server.daemon = command && this.runOn(server.host, command(server, this.servers))
    await Promise.all(this.servers.map(({ daemon }) => daemon?.line(/ready to serve client requests/)))
    for (const server of this.servers) {
      const { name, host } = server
      server.client = new Forked(CLIENT, { ...settings, library, options: optionsOf(server), name }, host.launcher)
      this.keep(server.client)
    }
    await Promise.all(this.servers.map(({ client }) => client.ask(['connect'])))
  }

  /** Waits until all servers work and agree on their leader or sequencer, and returns the other two. */
  async followers() {
    for (const endMs = performance.now() + START_MS_MAX; performance.now() < endMs; await delay(200)) {
      const roles = await Promise.all(this.servers.map(({ client }) => client.ask(['role'])))
      if (roles.toSorted().join() === 'follower,follower,leader')
        return this.servers.filter((_, i) => roles[i] === 'follower')
    }
    throw new Error(`the servers have not formed a cluster within ${START_MS_MAX / 1_000} s`)
  }

  /** Plugs the host into the 'near' or the 'far' switch, or into 'none'. */
  plug({ host }, place) {
    const setting = { near: 'master br0', far: 'master br1', none: 'nomaster' }[place]
    // The line would otherwise cost CPU time for each multicast.
    const line = `ip link set tap0 ${place === 'far' ? 'master br0' : 'nomaster'}`
    this.lan.switch.sh(line, `ip link set ${this.lan.portOf(host)} ${setting}`)
  }

  async #addDelayLine(delayMs) {
    const box = this.lan.switch
    const [own, ...ends] = DELAY_PORTS
    box.sh(
      'ip link add br1 up type bridge mcast_snooping 0',
      'ip tuntap add tap0 mode tap',
      'ip tuntap add tap1 mode tap',
    )
    box.sh('ip link set tap1 master br1')
    await this.runOn(box, [process.execPath, DELAY_LINE, delayMs, ...DELAY_PORTS]).line(/ready/)
    for (const [i, port] of ends.entries())
      this.runOn(box, [
        'socat',
        `TUN,tun-type=tap,tun-name=tap${i},iff-up,iff-no-pi`,
        `UDP:127.0.0.1:${own},sourceport=${port}`,
      ])
  }
}
