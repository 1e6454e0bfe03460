// A reload evaluates modules again, but leaves globalThis alone.
globalThis.acrossReloads ??= { values: new Map(), loads: new Map() }
const { values, loads } = globalThis.acrossReloads

/** Calls `open` once in this process, or again if it has failed. */
export function keep(key, open) {
  if (!values.has(key)) {
    const opening = open()
    values.set(key, opening)
    opening.catch(() => values.delete(key))
  }
  return values.get(key)
}

/** Returns a signal that aborts at the next call with this key. */
export function untilReload(key) {
  loads.get(key)?.abort()
  loads.set(key, new AbortController())
  return loads.get(key).signal
}
