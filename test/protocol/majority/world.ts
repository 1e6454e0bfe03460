import type { JoinOptions } from 'tutti'
import { type Control, ControlReader } from '../../../src/wire/control-codec.js'
import { CONTROL, DATA, kindOf } from '../../../src/wire/header.js'
import { type Application, SeatedWorld } from '../../setup/logged-world.js'

export const GUEST = { voter: false, log: undefined, state: undefined }

interface Datagram {
  readonly from: string
  readonly to: string
  readonly isData: boolean
  readonly control: Control | null | undefined
}

/** Servers with `confirm: 'majority'`. */
export class MajorityWorld extends SeatedWorld {
  override spawn(name: string, options: JoinOptions = {}): Promise<Application> {
    return super.spawn(name, { confirm: 'majority', packetBytes: undefined, ...options })
  }

  /** Drops the datagrams for which `isLost` holds, in place of any earlier rule. */
  drop(isLost: (datagram: Datagram) => boolean): void {
    const reader = new ControlReader()
    let datagram: Omit<Datagram, 'to'>
    const onSent = (from: string, bytes: Uint8Array) => {
      const control = kindOf(bytes, 0) === CONTROL ? reader.read(bytes, 0, { address: from, port: 1 }) : null
      datagram = { from, isData: kindOf(bytes, 0) === DATA, control }
    }
    this.tap({
      onSent,
      withholds: to => isLost({ ...datagram, to }),
      onMissed() {},
      onMisdirected() {},
      onCarried() {},
    })
  }

  /** Puts the member that far away in each direction. */
  distance(name: string, ms: number): void {
    for (const scope of [{ from: name }, { to: name }]) this.impair({ delayMs: [ms, ms] }, scope)
  }

  /** Sends durable messages one at a time for `ms`, and returns the longest wait. */
  async longestWrite(writer: Application, ms: number, bytes = 100): Promise<number> {
    let longestMs = 0
    for (const untilMs = this.nowMs + ms; this.nowMs < untilMs;) {
      const fromMs = this.nowMs
      await this.confirm(writer, `${fromMs}`.padEnd(bytes))
      longestMs = Math.max(longestMs, this.nowMs - fromMs)
    }
    return longestMs
  }
}
