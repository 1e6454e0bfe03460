// `initial` may shuffle a deck, or read a default that the next deployment changes. A member that finds no trace of a
// custom state in its log multicasts its initial one, and every replay begins with the first such record.
import { isGone, messageOf } from '../../errors.js'
import { CONTROL } from '../../runtime/traffic.js'
import { hasFeature, MACHINES } from '../../wire/features.js'
import { chunksOf } from '../chunks.js'
import { pack } from '../msgpack/index.js'
import { CustomMachine } from './custom-machine.js'
import type { LocalStates } from './locator.js'
import type { ToAll } from './messages.js'
import type { Machine } from './options.js'
import { restore, snapshotOf } from './snapshot.js'

/** Resolves to an index at which the log has the record, or to undefined if there is none. */
export async function recordInitialState(
  machine: Machine,
  state: unknown,
  states: LocalStates,
): Promise<number | undefined> {
  const { channel, position, log } = states
  if (!(machine instanceof CustomMachine) || !hasFeature(position.view, MACHINES)) return undefined
  try {
    const record = await recordOf(machine, state, states)
    log!.raiseFormat(MACHINES)
    await channel.multicast(record, { safe: true, traffic: CONTROL })
    return position.index
  } catch (error) {
    // After an exclusion, the copy is loaded again.
    if (isGone(error)) return undefined
    const problem = 'the log cannot record the initial state, so `initial` must always return the same'
    machine.warnOnce('TUTTI_INITIAL_UNRECORDED', `${problem}: ${messageOf(error)}`)
    return undefined
  }
}

async function recordOf(
  machine: CustomMachine,
  state: unknown,
  { context, channel }: LocalStates,
): Promise<Uint8Array> {
  const loss = machine.isPacked ? machine.pack(state, true).loss : undefined
  if (loss !== undefined) throw new Error(loss)
  const parts: Uint8Array[] = []
  let bytes = 0
  for await (const part of chunksOf(snapshotOf(machine, { state }).chunks, context)) {
    parts.push(new Uint8Array(part))
    bytes += part.length
    if (bytes > channel.payloadBytesMax) throw new Error('it is larger than limits.messageBytesMax')
  }
  const record = pack(['initial', machine.name, parts] satisfies ToAll)
  // A record that cannot be restored would keep the state from ever opening.
  await restore(machine, parts, context.budget)
  return record
}
