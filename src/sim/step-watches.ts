import type { Endpoint } from '../base/types.js'
import { ControlReader } from '../wire/control-codec.js'
import {
  CONTROL,
  DATA,
  flagsOf,
  HEADER_BYTES,
  kindOf,
  lengthOf,
  NO_RANK,
  orderOf,
  rankOf,
  SAFE,
  TELL,
  viewTagOf,
} from '../wire/header.js'
import { CAUSAL, ORDER_RUNS, TOTAL } from '../wire/order.js'
import { FROM_RELAY, legOf } from '../wire/relayed.js'

interface SendingPort {
  readonly endpoint: Endpoint
  readonly process: { readonly name: string; readonly stopped: boolean }
}

interface Watch {
  readonly step: string
  readonly act: (name: string) => void
}

/** Steps whose packets no receiver misses. */
const RECEIVED: ReadonlySet<string> = new Set(['total', 'ordered'])

/** Finds watched steps of the protocol in the packets on the network, and the member that takes them. */
export class StepWatches {
  readonly #watches = new Set<Watch>()
  readonly #reader = new ControlReader()
  /** Ports by view and rank. Repairs carry the rank of the first sender, not of the member that resends them. */
  readonly #ports = new Map<number, SendingPort>()

  /** Calls `act` with the name of each member that takes the step. */
  add(step: string, act: (name: string) => void): () => void {
    const watch = { step, act }
    this.#watches.add(watch)
    return () => {
      this.#watches.delete(watch)
    }
  }

  /** Examines a packet or a train. Returns whether each receiver should miss it with probability one half. */
  see(from: SendingPort, bytes: Uint8Array): boolean {
    // A server that passes a packet on takes no step.
    if (legOf(bytes, 0) === FROM_RELAY) return false
    this.#meet(from, bytes)
    if (this.#watches.size === 0) return false
    const steps = this.#stepsOf(from, bytes)
    const watch = [...this.#watches].find(({ step }) => steps.has(step))
    if (watch === undefined) return false
    watch.act(steps.get(watch.step)!.process.name)
    return !RECEIVED.has(watch.step)
  }

  #meet(from: SendingPort, bytes: Uint8Array): void {
    if (bytes.length < HEADER_BYTES || kindOf(bytes, 0) === TELL || rankOf(bytes, 0) === NO_RANK) return
    const key = keyOf(viewTagOf(bytes, 0), rankOf(bytes, 0))
    if (!this.#ports.has(key)) this.#ports.set(key, from)
  }

  /** Returns the steps in a datagram, each with the port of the member that takes it. */
  #stepsOf(from: SendingPort, bytes: Uint8Array): Map<string, SendingPort> {
    const steps = new Map<string, SendingPort>()
    const control = kindOf(bytes, 0) === CONTROL ? this.#reader.read(bytes, 0, from.endpoint) : null
    if (control?.body) steps.set(control.body, from)
    for (let at = 0; at + HEADER_BYTES <= bytes.length; at += Math.max(HEADER_BYTES, lengthOf(bytes, at))) {
      if (kindOf(bytes, at) !== DATA) continue
      const tag = viewTagOf(bytes, at)
      const rank = rankOf(bytes, at)
      if (this.#ports.get(keyOf(tag, rank)) !== from) continue
      const order = orderOf(bytes, at)
      if (flagsOf(bytes, at) & SAFE) steps.set('safe', from)
      if (order === CAUSAL) steps.set('causal', from)
      else if (order === ORDER_RUNS) steps.set('order', from).set('ordered', from)
      else if (order === TOTAL && rank > 0) {
        const sequencer = this.#ports.get(keyOf(tag, 0))
        if (sequencer !== undefined && !sequencer.process.stopped) steps.set('total', sequencer)
      }
    }
    return steps
  }
}

const keyOf = (tag: number, rank: number): number => tag * 65_536 + rank
