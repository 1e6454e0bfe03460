import { expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'
import { outputsIn, shows } from './outputs.js'

const pages = ['README.md', ...filesIn('docs', /\.md$/), ...filesIn('examples', /\.md$/)]

test('a test checks each named output of the manual', () => {
  const tests = filesIn('test', /\.ts$/).map(textOf).join('\n').replace(/\s+/g, '')
  const named = pages.flatMap(path => outputsIn(textOf(path)).flatMap(({ name }) => (name ? [{ path, name }] : [])))
  expect(named.filter(({ path, name }) => !tests.includes(`expectShown('${path}','${name}'`))).toEqual([])
})

test('shell blocks spell the command so that it works in a project and in a clone', () => {
  const wrong = pages.flatMap(path =>
    [...textOf(path).matchAll(/^ *```sh\n([\s\S]*?)^ *```$/gm)]
      .flatMap(([, block]) => block.replace(/(^| )#.*$/gm, '').split('\n'))
      .filter(line => /(^\s*(\w+=\S+ )*|[|;&(] *|npx (--no )?|\.bin\/)tutti( |$)/.test(line))
      .map(line => `${path}: ${line}`),
  )
  expect(wrong).toEqual([])
})

test.each([
  ['', 'a: 1\nb: 2', 'a: 1\nb:   2\n', true],
  ['', 'a: 1\nb: 2', 'b: 2\na: 1', false],
  ['', 'a: 1', 'a: 2', false],
  ['', 'a: 1', 'a warning\na: 1', false],
  ['', 'a: 1', 'a: 1\na warning', false],
  ['', 'a: 1\n...\nz ... end', 'a: 1\nb\nc\nz is the end', true],
  ['', 'a: 1\n...\nz ... end', 'a: 1\nb\nc', false],
  [' varies', 'took 1,200.5 ms.', 'took 7 ms.', true],
  [' varies', 'took 1,200.5 ms.', 'took 7 s.', false],
])('"text output%s" with %j, when %j is printed: %s', (varies, shown, printed, isShown) => {
  const [output] = outputsIn(`\`\`\`text output${varies}\n${shown}\n\`\`\`\n`)
  expect(shows(output, printed)).toBe(isShown)
})
