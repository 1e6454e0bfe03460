import { AsyncLocalStorage } from 'node:async_hooks'
import type { ChannelId } from '../../wire/channel-id.js'

/** One run of a handler. A call from it to one of `channels` would wait for itself. */
export interface HandlerFrame {
  readonly member: object
  /** Emptied when the handler has finished, because timers that it has started keep the frame. */
  channels: readonly ChannelId[]
}

export const frames = new AsyncLocalStorage<HandlerFrame>()

/** The channels of that member whose handlers wait for the running code. */
export function waitingChannels(member: object): readonly ChannelId[] {
  const frame = frames.getStore()
  return frame?.member === member ? frame.channels : []
}
