import { join } from 'node:path'
import { expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'

/** The examples whose test file in test/system is not `examples/NAME`. */
const TESTED_BY = {
  chat: 'examples/small',
  testing: 'examples/small',
  troubleshooting: 'examples/small',
  export: 'real/export',
  postgresql: 'real/postgresql',
}

const names = new Set(filesIn('examples', /\.(m?js|ts)$/).map(path => path.split('/')[1]))

test('every example has a test file', () => {
  const wanted = [...names].map(name => `test/system/${TESTED_BY[name] ?? `examples/${name}`}.test.ts`)
  expect(wanted).toContain('test/system/examples/production.test.ts')
  expect(filesIn('test/system', /\.test\.ts$/)).toEqual(expect.arrayContaining(wanted))
})

test('the index lists every example', () => {
  const listed = [...textOf('examples/README.md').matchAll(/^\| \[([\w-]+)\]\(\1\)/gm)].map(([, name]) => name)
  expect(listed.sort()).toEqual([...names].sort())
})

/** Whether `shown` is a part of `file`, whatever its indentation. A line `// ...` or `# ...` stands for omitted lines. */
function isExcerpt(shown: string, file: string): boolean {
  const unindented = (text: string) => `\n${text.trim().replace(/^ +/gm, '')}\n`
  let rest = unindented(file)
  return shown.split(/^ *(?:\/\/|#) \.\.\.$/m).every(part => {
    if (part.trim() === '') return true
    const start = rest.indexOf(unindented(part))
    rest = rest.slice(start + unindented(part).length - 1)
    return start >= 0
  })
}

test.each([
  ['b()\nc()', true],
  ['a()\n// ...\nd()', true],
  ['a()\nd()', false],
  ['d()\n// ...\na()', false],
  ['b(', false],
])('%j is an excerpt: %s', (shown, expected) => {
  expect(isExcerpt(shown, 'a()\n  b()\n  c()\nd()\n')).toBe(expected)
})

test('a guide quotes the present text of an example: a block of code after a line with only a link to its file', () => {
  const blocks = ['README.md', ...filesIn('docs', /\.md$/)].flatMap(path =>
    [...textOf(path).matchAll(/^\[[^\]]+\]\(([^\s)]+)\):\n\n```\w+\n([\s\S]*?)^```$/gm)].map(([, link, code]) => ({
      path,
      file: join(path, '..', link),
      code,
    })),
  )
  expect(blocks.length).toBeGreaterThan(0)
  const outdated = blocks.filter(({ file, code }) => !isExcerpt(code, textOf(file)))
  expect(outdated.map(({ path, file }) => `${file} in ${path}`)).toEqual([])
})
