import { AsyncLocalStorage } from 'node:async_hooks'

/** One run of a handler. A call from it to one of `channels` would wait for itself. */
export interface HandlerFrame {
  readonly member: object
  /** Emptied when the handler has finished, because timers that it has started keep the frame. */
  channels: readonly number[]
}

/** Before Node.js 24, an enabled storage slows down every promise of the process. */
const frames = new AsyncLocalStorage<HandlerFrame | undefined>()

/** The number of handlers that run in this process. */
let running = 0

/** Begins a handler. `endFrame` must follow. */
export function inFrame<T>(frame: HandlerFrame, run: () => T): T {
  running++
  return frames.run(frame, run)
}

export function endFrame(frame: HandlerFrame): void {
  if (frame.channels.length > 0) running--
  frame.channels = []
}

/** The next handler enables the storage again, which costs too much to do for each one. */
export function disableFramesIfIdle(): void {
  if (running === 0) frames.disable()
}

/** The channels of that member whose handlers wait for the running code. */
export function waitingChannels(member: object): readonly number[] {
  const frame = frames.getStore()
  return frame?.member === member ? frame.channels : []
}
