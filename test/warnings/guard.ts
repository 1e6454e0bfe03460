/** Runs before each test file, and fails a test that causes a warning without naming it: see ../README.md. */
import { appendFileSync } from 'node:fs'
import { relative } from 'node:path'
import { afterAll, beforeEach, expect, inject } from 'vitest'
import { beginFile, STALL_WARNINGS, takeUnnamed } from './warnings.js'

declare module 'vitest' {
  interface ProvidedContext {
    isRealTime: boolean
  }
}

const { LIST_WARNINGS } = process.env
const tolerated = inject('isRealTime') ? STALL_WARNINGS : []

async function check(place: string): Promise<void> {
  const unnamed = await takeUnnamed()
  if (LIST_WARNINGS) {
    for (const { code, message } of unnamed)
      appendFileSync(LIST_WARNINGS, `${[code, place, message].join('\t').replaceAll('\n', ' ')}\n`)
    return
  }
  const lines = unnamed
    .filter(({ code }) => !tolerated.includes(code))
    .map(({ code, message }) => `${code}: ${message}`)
  if (lines.length > 0)
    throw new Error(`unexpected warnings; fix their cause, or name them with allowWarnings:\n${lines.join('\n')}`)
}

beginFile()
// The first of these callbacks runs last, and after `afterEach`, so the warnings of a test's cleanup count too.
beforeEach(({ task, onTestFinished }) => onTestFinished(() => check(task.fullName)))
afterAll(() => check(relative('.', expect.getState().testPath!)))
