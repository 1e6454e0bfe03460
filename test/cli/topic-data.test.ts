import { Readable } from 'node:stream'
import * as fc from 'fast-check'
import { describe, expect, test, vi } from 'vitest'
import { parseJson } from '../../src/cli/json.js'
import { dataOf } from '../../src/cli/topics/data.js'
import { runHere } from './run-here.js'

const BOM = '\ufeff'

async function fromInput(text: string, isRetained = false): Promise<unknown> {
  const stdin = vi.spyOn(process, 'stdin', 'get').mockReturnValue(Readable.from([Buffer.from(`${text}\n`)]))
  return dataOf('-', isRetained).finally(() => stdin.mockRestore())
}

const refusalOf = (data: Promise<unknown>): Promise<string> =>
  data.then(
    value => expect.unreachable(`${JSON.stringify(value)} was accepted`),
    ({ code, message }) => {
      expect(code).toBe('ERR_TUTTI_OPTION')
      return message
    },
  )

test('blank data is refused as a retained value, unless it is written as JSON', async () => {
  for (const text of ['', ' \n', BOM]) {
    expect(await refusalOf(fromInput(text, true))).toContain('standard input is empty')
    expect(await refusalOf(dataOf(text, true))).toContain('the data is empty')
  }
  expect([await fromInput('""', true), await dataOf('""', true), await fromInput('')]).toEqual(['', '', ''])
  expect((await runHere('pub', 'shop', 'prices', '', '--retain', '--interface', '127.0.0.1')).stderr).toContain('erase')
})

describe.each([
  ['an argument', dataOf],
  ['standard input', fromInput],
])('data from %s', (_, read) => {
  test.each([
    ['[{"pear":35},{"apple":20}', 'it ends too early'],
    ['[[1,2],[3', 'it ends too early'],
    ['["pear","app', 'it ends too early'],
    ['[\n  {\n    "pear": tr', 'it ends too early'],
    [' [\r\n\t"pear",\r\n]', "Unexpected token ']'"],
    [`${BOM}[ {"pear":35}`, 'it ends too early'],
    ['[30, 35, 2', 'it ends too early'],
    ['[{pear:35}]', 'at position 2'],
    ['[{"pear":35}]\n[{"pear":36}]', 'at position 14'],
    ['["two\nlines"]', 'at position 5'],
    ['["C:\\users"]', 'at position 6'],
    ['{"pear":35', 'it ends too early'],
    ['{12345678901234567890:1}', 'at position 1'],
    ['[{"id":12345678901234567890,}]', 'at position 28'],
  ])('%j is refused: %s', async (text, problem) => {
    expect(await refusalOf(read(text))).toContain(problem)
  })

  test.each(['[INFO] ready', '[ OK ] started', '[1] done', '[2027-01-04] backup', '[12:00', '[]x', '"half', ''])(
    '%j is a string',
    async text => expect(await read(text)).toBe(text),
  )

  test('JSON may begin with a byte order mark', async () => {
    for (const value of [[{ pear: 35 }], { pear: 35 }, [1]])
      expect(await read(BOM + JSON.stringify(value, null, 2))).toEqual(value)
  })

  test('a JSON string sends text that would be refused', async () => {
    expect(await refusalOf(read('[[Home]]'))).toContain('write it as a JSON string')
    expect(await read('"[[Home]]"')).toBe('[[Home]]')
  })
})

test('only the refusal of an argument advises quoting for the shell', async () => {
  for (const text of ['{pear:35}', '[{pear:35}]']) {
    expect(await refusalOf(dataOf(text))).toContain('shell')
    expect(await refusalOf(fromInput(text))).not.toContain('shell')
  }
})

test('a refusal escapes the control characters that it quotes', async () => {
  const message = await refusalOf(dataOf('{"a":\x1b[2J\x9b\u202e\n}'))
  expect(message).toContain('\\u{1b}[2J')
  expect(message).not.toMatch(/[\p{Cc}\p{Cf}]/u)
})

test('an array is refused wherever it is cut', async () => {
  const layouts = fc.constantFrom(0, 2)
  const property = fc.property(fc.array(fc.jsonValue()), layouts, fc.nat(), async (array, indent, cut) => {
    const json = JSON.stringify(array, null, indent)
    expect(await dataOf(json)).toEqual(parseJson(json))
    expect(await refusalOf(dataOf(json.slice(0, 1 + (cut % (json.length - 1)))))).toContain('ends too early')
  })
  await fc.assert(property)
})

test('the commands accept exactly what JSON.parse accepts', async () => {
  const pieces = fc.constantFrom(...'{}[]:,"\\/ \n\u00a0-+.01eEua', '"a"', '"a":', 'true', 'null', '\\u00e9')
  const property = fc.property(fc.array(pieces, { maxLength: 6 }), async middle => {
    const json = `[[${middle.join('')}]]`
    const [expected, actual] = await Promise.allSettled([(async () => JSON.parse(json))(), dataOf(json)])
    if (expected.status === 'fulfilled') expect(actual).toEqual(expected)
    else expect(actual.reason?.code).toBe('ERR_TUTTI_OPTION')
  })
  await fc.assert(property, { numRuns: 2_000 })
})

test('the early end is found in deep and in long input', { tags: 'slow' }, async () => {
  expect(await refusalOf(dataOf('['.repeat(1e6)))).toContain('ends too early')
  expect(await refusalOf(dataOf(`["${'a\\n'.repeat(1e7)}`))).toContain('ends too early')
})

test.each(['pub', 'request'])('tutti %s refuses a broken array before it joins', async command => {
  const where = ['--interface', '127.0.0.1', '--timeout', '0.1']
  expect(await runHere(command, 'shop', 'prices', '[{"pear":35}', ...where)).toEqual({
    code: 2,
    stdout: '',
    stderr: expect.stringMatching(/^tutti: .* it ends too early\. .*\(ERR_TUTTI_OPTION\)\n$/),
  })
})
