import type { EventEmitter } from 'node:events'

/** The parts of a Socket.IO server that tell when it listens. */
export interface Listening {
  readonly httpServer?: EventEmitter | undefined
  bind(engine: unknown): unknown
}

/**
 * Calls `listener` when a closed server listens again. Socket.IO does not tell its adapters. But `io.listen` and
 * `io.attach` bind a new engine, and the old engine resumes when its HTTP server listens.
 */
export function onceListening(server: Listening, listener: () => void): void {
  const { bind, httpServer } = server
  const onListening = (): void => {
    server.bind = bind
    httpServer?.off('listening', onListening)
    listener()
  }
  server.bind = engine => {
    onListening()
    return server.bind(engine)
  }
  httpServer?.on('listening', onListening)
}
