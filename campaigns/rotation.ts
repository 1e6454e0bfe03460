import type { NetworkPort, Ports } from '../src/base/ports.js'
import type { openGroup } from '../src/group/open-group.js'
import { checkKeyring } from '../src/protocol/seal/keyring.js'
import { Mismatches } from '../src/protocol/seal/mismatches.js'
import { SealedNetwork } from '../src/protocol/seal/sealed-network.js'
import type { Release } from '../src/sim/release.js'
import type { Simulation } from '../src/sim/simulation.js'

/**
 * Time between two steps of a rotation. Each member takes its steps at its own moments, at most one step behind the
 * others.
 */
const STEP_MS = 1_000

const secretOf = (generation: number): string => `simulated secret ${generation}`

/**
 * The secrets of a member that takes its step at this time: it adds the next secret, seals with it, removes the old
 * one.
 */
function secretsAt(nowMs: number): string[] {
  const step = Math.floor(nowMs / STEP_MS)
  const generation = Math.floor(step / 3)
  const [old, next] = [secretOf(generation), secretOf(generation + 1)]
  return [[old], [old, next], [next, old]][step % 3]
}

/** Like the release's `openGroup`, for a member that has a secret and keeps rotating it, even while it joins. */
export function rotating(sim: Simulation, release: Release, isRunning: () => boolean): typeof openGroup {
  return (name, options, ports) =>
    release.openChecked(release.checkOptions(name, { ...options, secret: secretsAt(sim.nowMs) }), ports, group =>
      rotate(sim, isRunning, secrets => group.rekey(secrets)),
    )
}

/** Returns the encryption of such a member as a separate port, so that another port can sit between the two. */
export function rotatingNetwork(sim: Simulation, group: string, ports: Ports, isRunning: () => boolean): NetworkPort {
  const { network, cipher, clock } = ports
  const keyring = checkKeyring(group, secretsAt(sim.nowMs), undefined)
  const mismatches = new Mismatches(clock, () => {})
  const sealed = new SealedNetwork(network, { group, keyring, cipher, clock, mismatches, isPerEndpoint: true })
  rotate(sim, isRunning, secrets => sealed.rekey(checkKeyring(group, secrets, undefined)))
  return sealed
}

function rotate(sim: Simulation, isRunning: () => boolean, rekey: (secrets: string[]) => void): void {
  sim.at(sim.nowMs + STEP_MS, () => {
    if (!isRunning()) return
    rekey(secretsAt(sim.nowMs))
    rotate(sim, isRunning, rekey)
  })
}
