import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { rejectUnknownOptions, unknownOption, warnOfUnknownOptions } from '../../src/base/unknown-options.js'
import { optionWarningsOf } from './option-warnings-of.js'

const KNOWN = new Set(['signal', 'primaryOnly', 'ttl', 'timeoutMs'])
const LIST = 'the known options are signal, primaryOnly, ttl, timeoutMs'

test.each([
  ['singal', 'signal'],
  ['primary_only', 'primaryOnly'],
  ['primryonly', 'primaryOnly'],
  ['ttlMs', 'ttl'],
  ['timeout', 'timeoutMs'],
  ['colour', undefined],
  ['t', undefined],
])('the guess for %s is %s', (key, guess) => {
  expect(/did you mean (\w+)\?/.exec(unknownOption(key, KNOWN))?.[1]).toBe(guess)
})

test('an option for a time limit leads to AbortSignal.timeout, if the call takes a signal', () => {
  expect(unknownOption('timeout', new Set(['signal']))).toContain('AbortSignal.timeout(ms)')
  expect(unknownOption('timeout', new Set(['prefix']))).not.toContain('AbortSignal')
})

describe('a released call', () => {
  let calls = 0
  const warningsOf = async (...given: unknown[]) => {
    const call = `call${++calls}`
    const warnings = await optionWarningsOf(() => {
      for (const options of given) warnOfUnknownOptions(call, options, KNOWN)
    })
    return warnings.map(text => text.replace(`${call} `, ''))
  }

  test('warns once for each option, and another call does so again', async () => {
    const ttl = `ignores the unknown option ttlMs (did you mean ttl?); ${LIST}`
    expect(await warningsOf({ ttlMs: 1 }, { ttlMs: 2, x: 1 })).toEqual([ttl, `ignores the unknown option x; ${LIST}`])
    expect(await warningsOf(runInNewContext('({ ttlMs: 1 })'))).toEqual([ttl])
  })

  test('warns of another value in place of the options, without quoting it', async () => {
    expect(await warningsOf('secret', 1)).toEqual([`ignores a string in place of its options; ${LIST}`])
    expect(await warningsOf(AbortSignal.abort())).toEqual([
      'ignores an AbortSignal in place of its options; pass { signal }',
    ])
  })

  test('says nothing about known options, or the fields of an instance', async () => {
    class Machine {
      field = 1
    }
    expect(await warningsOf(undefined, null, {}, { ttl: 1 }, new Machine())).toEqual([])
  })

  test('does not flood a program that passes its data as options', async () => {
    expect(await warningsOf(...Array.from({ length: 100 }, (_, i) => ({ [`key${i}`]: i })))).toHaveLength(16)
  })
})

test('a new call rejects the same mistakes', () => {
  const check = (options: unknown) => () => rejectUnknownOptions('call', options, KNOWN)
  expect(check({ singal: 1 })).toThrow(`call: unknown option singal (did you mean signal?); ${LIST}`)
  expect(check(1_000)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
  expect(check(AbortSignal.abort())).toThrow('call: options must be an object, not an AbortSignal')
  expect(check(undefined)).not.toThrow()
  expect(check({ ttl: 1 })).not.toThrow()
})
