import type { JoinOptions } from 'tutti'
import { Simulation as Strict } from 'tutti/sim'

/** Adds `quorumMin: 1` to the options of a voter that states no size. `quorumMin: undefined` keeps the default. */
export function onAnyHosts<Options extends JoinOptions>(options: Options): Options {
  const { servers, byzantine, voter, partition } = options
  const isUnsized = servers === undefined && byzantine === undefined && voter !== false && partition !== 'continue'
  return isUnsized ? { quorumMin: 1, ...options } : options
}

/**
 * Each simulated member has a host of its own, so strict state needs `servers`. In this simulation, members without
 * that option accept the risk instead. That suits the tests of groups that grow and shrink freely.
 */
export class Simulation extends Strict {
  override join(...[group, options]: Parameters<Strict['join']>) {
    return super.join(group, onAnyHosts(options))
  }

  override launch(...[host, group, options, open]: Parameters<Strict['launch']>) {
    return super.launch(host, group, onAnyHosts(options), open)
  }

  override start(...[group, options, open, host]: Parameters<Strict['start']>) {
    return super.start(group, onAnyHosts(options), open, host)
  }
}
