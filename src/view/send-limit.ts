import type { SendLimit } from '../types.js'
import { distance } from '../wire/seqno.js'
import type { SendStream } from './send-stream.js'

/** What holds the messages of a stream back now. Null: nothing does, or a view change or a missing quorum does. */
export function sendLimitOf(out: SendStream): SendLimit | null {
  if (!out.isHeld || out.isWedged || out.isPaused) return null
  if (out.isFlowHeld) return isMostlyUnread(out) ? 'reader' : 'network'
  const { allowance, congestion } = out.throttle
  if (allowance?.admitsPacket === false) return 'cap'
  if (congestion === null) return null
  return congestion.isAtMax ? 'reader' : 'network'
}

/** Whether most packets in the flow-control window have arrived everywhere. The rest is on its way, or behind a gap. */
function isMostlyUnread({ window, received, consumed }: SendStream): boolean {
  return distance(received.min, consumed.min) >= distance(window.last, received.min)
}
