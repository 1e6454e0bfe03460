import { expect, it } from 'vitest'
import { checkTrace } from '../../../src/sim/checkers/index.js'
import type { TraceLine } from '../../../src/sim/trace.js'
import { randomRun } from './random-run.js'
import { transcript } from './transcript.js'

/** The same run of an application whose members repeat their payloads after `count` messages. */
function repeating(trace: readonly TraceLine[], count: number): TraceLine[] {
  const payloads = new Map<string, string>()
  const sent = new Map<string, number>()
  for (const line of trace) {
    if (!('op' in line) || !('data' in line)) continue
    const n = sent.get(line.process) ?? 0
    sent.set(line.process, n + 1)
    payloads.set(JSON.stringify(line.data), `payload ${n % count}`)
  }
  return trace.map(line =>
    'data' in line ? ({ ...line, data: payloads.get(JSON.stringify(line.data)) } as TraceLine) : line,
  )
}

it.each([1, 2, 5])('a correct run has no finding if its payloads repeat after %i messages', { tags: 'slow' }, count => {
  const findings = Array.from({ length: 10 }, (_, seed) =>
    checkTrace(repeating(randomRun(seed), count)).map(({ what }) => `${seed} ${what}`),
  )
  expect(findings.flat()).toEqual([])
})

const excluded = `
  a starts
  b starts
  a sees 1: a b
  b sees 1: a b
  a sends yes
  a sends no
  a sends yes
  a delivers yes from a in 1
  b delivers yes from a in 1
  a is excluded, now a*
  a sees 3: b a*
  b sees 2: b
  b sees 3: b a*
  a sends no
  a sends yes`

it('a message that is lost in an exclusion is not confused with a later one of the same data', () => {
  const story = `${excluded}
    a delivers no from a* in 3
    a delivers yes from a* in 3
    b delivers no from a* in 3
    b delivers yes from a* in 3`
  expect(checkTrace(transcript(story))).toEqual([])
})

it('the FIFO checker finds a gap among messages of the same data', () => {
  const story = `${excluded}
    a delivers no from a* in 3
    a delivers yes from a* in 3
    b delivers yes from a* in 3`
  expect(checkTrace(transcript(story)).map(({ checker, what }) => `${checker}: ${what}`)).toContain(
    'fifo: delivered "yes" from a without "no" before it',
  )
})
