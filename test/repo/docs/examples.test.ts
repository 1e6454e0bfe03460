import { join } from 'node:path'
import { expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'

const programs = filesIn('examples', /\.(m?js|ts)$/)

test('a test runs every example', { tags: 'slow' }, () => {
  const tests = filesIn('test', /\.ts$/).map(textOf)
  // A file without a test of its own is imported by one that has it.
  const isRun = (path: string) => {
    const [, folder, file] = path.split('/')
    const siblings = programs.filter(other => other !== path && other.startsWith(`examples/${folder}/`))
    return (
      tests.some(text => text.includes(folder) && text.includes(file)) ||
      siblings.some(other => textOf(other).includes(`'./${file}'`))
    )
  }
  expect(programs.length).toBeGreaterThan(0)
  expect(programs.filter(path => !isRun(path))).toEqual([])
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
