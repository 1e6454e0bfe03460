import type { NetworkPort, Ports } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { RelayNetwork } from '../../protocol/relay/relay-network.js'
import { Mismatches } from '../../protocol/seal/mismatches.js'
import { SealedNetwork } from '../../protocol/seal/sealed-network.js'
import type { Reporter } from '../../runtime/context.js'
import type { Driver } from '../../runtime/driver.js'
import type { CheckedOptions } from '../../runtime/options.js'
import type { Mode } from '../mode.js'

/** The layers between the driver and the network port. */
export interface MemberNetwork {
  /** The top layer, which the driver uses. */
  readonly port: NetworkPort
  /** Exists with `peers`, except in a Byzantine group. */
  readonly relay: RelayNetwork | undefined
  /** Exists with a `secret`, and lies below the relay. */
  readonly sealed: SealedNetwork | undefined
  /** Warns of processes that have the group's name, but another secret or mode. */
  readonly mismatches: Mismatches
}

/** @param driver  is first called when the network has been started */
export function stackNetwork(
  { group, keyring, peers }: CheckedOptions,
  { network, clock, random, cipher }: Ports,
  { plainTag, mayLie }: Mode,
  reporter: Reporter,
  driver: () => Driver,
): MemberNetwork {
  const mismatches = new Mismatches(clock, (code, text) => reporter.warn(code, text))
  const onDrop = (cause: string, from: Endpoint): void => driver().countDrop(cause, from)
  const sealed =
    keyring &&
    new SealedNetwork(network, { group, plainTag, isPerEndpoint: mayLie, keyring, cipher, clock, mismatches, onDrop })
  const direct = sealed ?? network
  if (peers === undefined || mayLie) return { port: direct, relay: undefined, sealed, mismatches }
  const relay = new RelayNetwork(direct, {
    group,
    clock,
    random,
    after: (ms, fire) => driver().after(ms, fire),
    admitRelayed: (...packets) => driver().engine.crashTolerant!.admitRelayed(...packets),
    onDrop,
  })
  return { port: relay, relay, sealed, mismatches }
}
