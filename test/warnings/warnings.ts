/** The warnings of the running test, and the codes that it has named. `guard.ts` compares the two: see ../README.md. */
import type { ChildProcess } from 'node:child_process'
import { nextTick } from 'node:process'
import { TestRunner } from 'vitest'
import type { Logger } from '../../src/runtime/logger.js'

export interface Warning {
  /** For a warning without a code, its type, such as `MaxListenersExceededWarning`. */
  readonly code: string
  readonly message: string
}

/** What crashes, partitions and stalls cause, whatever the program does. */
export const FAULT_WARNINGS = [
  'TUTTI_WAITING',
  'TUTTI_EXCLUDED',
  'TUTTI_POSSIBLE_LOSS',
  'TUTTI_STATE_DISCARDED',
  'TUTTI_STATE_LOST',
  'TUTTI_NOT_PRIMARY',
  'TUTTI_DEGRADED',
  'TUTTI_SLOW_SEQUENCER',
  'ERR_TUTTI_EXCLUDED',
  'ERR_TUTTI_FATE_UNKNOWN',
]

/** A busy machine can stall any real process or disk for seconds, so no test in real time can rule these out. */
export const STALL_WARNINGS = [...FAULT_WARNINGS, 'TUTTI_DISK', 'TUTTI_SLOW_READER']

/** As Node.js prints a warning, and as pino logs one for `tutti pipe`. */
const PRINTED = /\(node:\d+\) (?:\[(?<code>\w+)\] )?(?<type>\w+): (?<message>.*)/
const LOGGED = /^\{"level":40,.*?"code":"(?<code>\w+)".*"msg":"(?<message>.*)"\}/

/** Enough for the minute after which a simulated call gives up. Real members may never let the event loop rest. */
const TURNS_MAX = 1_000
/** A test may leave fake timers on. */
const setRealImmediate = setImmediate

const heard: Warning[] = []
const namedByTest = new Set<string>()
const namedByFile = new Set<string>()

// Node's own listener would bury the results under expected warnings.
process.removeAllListeners('warning')
process.on('warning', ({ code, name, message }: Error & { code?: string }) =>
  heard.push({ code: code ?? name, message }),
)

/** Names warnings that may occur: in the running test, or outside of a test in the whole file. */
export function allowWarnings(...codes: string[]): void {
  const named = TestRunner.getCurrentTest() === undefined ? namedByFile : namedByTest
  for (const code of codes) named.add(code)
}

/** Resolves with the warnings of the running test so far. */
async function warningsSoFar(): Promise<Warning[]> {
  // The process emits a warning on the next tick.
  await new Promise(resolve => nextTick(resolve))
  return [...heard]
}

/** Names a warning, and resolves with the messages that it has had in the running test so far. */
export async function warningsOf(code: string): Promise<string[]> {
  allowWarnings(code)
  return (await warningsSoFar()).filter(warning => warning.code === code).map(({ message }) => message)
}

/** A logger gets warnings in place of the process. This one passes those with a code to the guard, and to `note`. */
export const guardedLogger = (note?: (warning: Warning) => void): Logger => ({
  info() {},
  warn(fields: Partial<Warning> | string, text?: string) {
    if (typeof fields === 'string' || fields.code === undefined) return
    const warning = { code: fields.code, message: text ?? fields.message! }
    heard.push(warning)
    note?.(warning)
  },
})

/** Counts the warnings in the output of another process as those of the running test. */
export function notePrintedWarnings(output: string): void {
  for (const line of output.split('\n')) {
    const warning = (PRINTED.exec(line) ?? LOGGED.exec(line))?.groups
    if (warning !== undefined) heard.push({ code: warning.code ?? warning.type, message: warning.message })
  }
}

/** Does the same with the standard error of a child, which must be a pipe. */
export function watchWarnings<Child extends ChildProcess>(child: Child): Child {
  let unfinished = ''
  child.stderr!.on('data', (chunk: Buffer | string) => {
    const text = unfinished + chunk
    const end = text.lastIndexOf('\n') + 1
    notePrintedWarnings(text.slice(0, end))
    unfinished = text.slice(end)
  })
  return child
}

/**
 * A simulation runs while any call waits for it, such as a `join` that the test has not awaited, and its warnings would
 * hit a later test. Whenever it yields to the event loop, it has an immediate pending.
 */
async function letSimulationsEnd(): Promise<void> {
  for (let turn = 0; turn < TURNS_MAX; turn++) {
    await new Promise(resolve => setRealImmediate(resolve))
    if (!process.getActiveResourcesInfo().includes('Immediate')) return
  }
}

/** Ends a test's record. Resolves with its warnings that nobody has named, the first of each code. */
export async function takeUnnamed(): Promise<Warning[]> {
  await letSimulationsEnd()
  const unnamed = new Map<string, Warning>()
  for (const warning of await warningsSoFar()) {
    const { code } = warning
    if (!namedByTest.has(code) && !namedByFile.has(code) && !unnamed.has(code)) unnamed.set(code, warning)
  }
  heard.length = 0
  namedByTest.clear()
  return [...unnamed.values()]
}

/** Files share a worker, and so this module. */
export function beginFile(): void {
  namedByFile.clear()
}
