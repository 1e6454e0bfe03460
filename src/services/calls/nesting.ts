import { OnDemandStorage } from '../../base/on-demand-storage.js'

/** One run of a handler. A call from it to one of `channels` would wait for itself. */
export interface HandlerFrame {
  readonly member: object
  /** Emptied when the handler has finished, because timers that it has started keep the frame. */
  channels: readonly number[]
}

export const frames = new OnDemandStorage<HandlerFrame>()

/** The channels of that member whose handlers wait for the running code. */
export function waitingChannels(member: object): readonly number[] {
  const frame = frames.current
  return frame?.member === member ? frame.channels : []
}
