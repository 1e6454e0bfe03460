import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { rejectUnknownOptions, unknownOption } from '../../src/base/unknown-options.js'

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

describe('a call', () => {
  const check = (options: unknown) => () => rejectUnknownOptions('call', options, KNOWN)

  test('rejects an unknown option, also in an object of another realm', () => {
    const message = `call: unknown option singal (did you mean signal?); ${LIST}`
    for (const options of [{ singal: 1 }, runInNewContext('({ singal: 1 })')])
      expect(check(options)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION', message }))
    expect(check({ constructor: 1 })).toThrow('unknown option constructor')
    expect(check({ ['x'.repeat(1_000)]: 1 })).toThrow(`unknown option ${'x'.repeat(64)};`)
  })

  test('rejects another value in place of the options, without quoting it', () => {
    expect(check('secret')).toThrow(`call: options must be an object, not a string; ${LIST}`)
    expect(check(AbortSignal.abort())).toThrow('call: options must be an object, not an AbortSignal; pass { signal }')
  })

  test('accepts known options, keys without a value, and the fields of an instance', () => {
    class Machine {
      field = 1
    }
    for (const options of [undefined, {}, { ttl: 1 }, { colour: undefined }, new Machine()])
      expect(check(options)).not.toThrow()
  })
})
