/** Something that would stay on the machine after this process has ended. */
export interface Removable {
  remove(): void
}

export const ENDING_SIGNALS: readonly NodeJS.Signals[] = ['SIGINT', 'SIGTERM', 'SIGHUP']

const existing = new Set<Removable>()
let isWatched = false

/** Removes it when the process ends, also if a signal ends it. What was registered first is removed first. */
export function removeAtEnd(removable: Removable): void {
  existing.add(removable)
  if (isWatched) return
  isWatched = true
  process.on('exit', removeExisting)
  // `once` would let a second signal end the process before everything is removed.
  for (const signal of ENDING_SIGNALS) process.on(signal, end)
}

/** Undoes `removeAtEnd`. */
export function forget(removable: Removable): void {
  existing.delete(removable)
}

/** Runs every step, also after one has failed, and then throws the errors together. */
export function runAll(failure: string, steps: readonly (() => unknown)[]): void {
  const errors: unknown[] = []
  for (const step of steps) {
    try {
      step()
    } catch (error) {
      errors.push(error)
    }
  }
  if (errors.length > 0) throw new AggregateError(errors, failure)
}

function removeExisting(): void {
  for (const removable of existing) {
    try {
      removable.remove()
    } catch (error) {
      console.error(error)
    }
  }
}

function end(signal: NodeJS.Signals): void {
  removeExisting()
  process.off(signal, end)
  process.kill(process.pid, signal)
}
