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

test('a guide shows the present text of an example: a block of code after a line with only a link to its file', () => {
  const blocks = ['README.md', ...filesIn('docs', /\.md$/)].flatMap(path =>
    [...textOf(path).matchAll(/^\[[^\]]+\]\(([^\s)]+)\):\n\n```\w+\n([\s\S]*?)^```$/gm)].map(([, link, code]) => ({
      path,
      file: join(path, '..', link),
      code,
    })),
  )
  expect(blocks.length).toBeGreaterThan(0)
  for (const { path, file, code } of blocks) expect(code, `${file} in ${path}`).toBe(textOf(file))
})
