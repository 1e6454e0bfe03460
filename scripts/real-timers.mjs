// In the bundle, these exports replace the globals of the same names. A member thus keeps running while the tests of an
// application use fake timers. Code that should follow the fake ones reads them from `globalThis`.
import * as timers from 'node:timers'
import { runInThisContext } from 'node:vm'

export { performance } from 'node:perf_hooks'

// Copies, because Vitest and node:test also replace the properties of that module.
export const { setTimeout, clearTimeout, setInterval, clearInterval, setImmediate, clearImmediate } = timers

// Jest runs tests in a context of their own, whose globals may be fake before any module loads.
const main = runInThisContext('globalThis')
export const { queueMicrotask } = main
const { nextTick } = main.process

export { nextTick as 'process.nextTick' }
