import { existsSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import packageJson from '../../../package.json' with { type: 'json' }
import { filesIn, textOf } from './files.js'

const root = fileURLToPath(new URL('../../..', import.meta.url))
const documents = [
  ...['README.md', 'ARCHITECTURE.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'llms.txt', 'test/exemptions.md'],
  ...['docs', 'examples', 'proto', 'bench'].flatMap(folder => filesIn(folder, /\.md$/)),
]

const withoutCode = (text: string) => text.replace(/^```[\s\S]*?^```/gm, '')

/** The anchors that GitHub gives to the headings of a document. */
const anchorsOf = (path: string): string[] =>
  [...withoutCode(textOf(path)).matchAll(/^#+ (.*)$/gm)].map(([, heading]) =>
    heading
      .replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\s_-]/gu, '')
      .replace(/\s/g, '-'),
  )

/** The links from a document to files of the project, as paths from its root. */
const linksIn = (path: string) =>
  [...withoutCode(textOf(path)).matchAll(/\]\((?!\w+:)([^)#\s]*)(?:#([^)\s]*))?\)/g)].map(([link, to, anchor]) => ({
    link: `${path}: ${link.slice(1)}`,
    to: to === '' ? path : join(dirname(path), to),
    anchor,
  }))

test('every link leads to a file, and to a heading in it', () => {
  const links = documents.flatMap(linksIn)
  expect(links.length).toBeGreaterThan(200)
  const broken = links.filter(({ to, anchor }) => {
    if (!existsSync(join(root, to))) return true
    return anchor !== undefined && statSync(join(root, to)).isFile() && !anchorsOf(to).includes(anchor)
  })
  expect(broken.map(({ link }) => link)).toEqual([])
})

test('a link that quotes a page has the words of that page', () => {
  const wordsOf = (text: string) => text.replace(/\[|\]\([^)]*\)|\*/g, '').replace(/\s+/g, ' ')
  const quotes = documents.flatMap(path =>
    [...textOf(path).matchAll(/\["([^"]+)"\]\(([^)#]+)/g)].map(([, quote, to]) => ({ path, quote, to })),
  )
  expect(quotes.length).toBeGreaterThan(0)
  const outdated = quotes.filter(
    ({ path, quote, to }) => !wordsOf(textOf(join(dirname(path), to))).includes(wordsOf(quote)),
  )
  expect(outdated).toEqual([])
})

test('documents in the package link only to files in the package', () => {
  const entries = [...packageJson.files, 'README.md', 'LICENSE', 'package.json']
  const isListed = (path: string) => entries.some(entry => `${path}/`.startsWith(`${entry}/`))
  const isPacked = (path: string) => isListed(path) && !isListed(`!${path}`)
  const links = documents.filter(isPacked).flatMap(linksIn)
  expect(links.filter(({ to }) => !isPacked(to)).map(({ link }) => link)).toEqual([])
})

test('paths in the documents, and pages that the source cites, exist', () => {
  const missing = (paths: string[], cited: RegExp) =>
    paths.flatMap(path =>
      (textOf(path).match(cited) ?? []).filter(to => !existsSync(join(root, to))).map(to => `${path}: ${to}`),
    )
  expect([
    ...missing(documents, /(?<=`|`node )(src|test|bench|campaigns)\/[a-z\d./-]+(?=[` ])/g),
    ...missing(
      ['src', 'campaigns'].flatMap(folder => filesIn(folder, /\.ts$/)),
      /\bdocs\/[\w./-]+\.md/g,
    ),
  ]).toEqual([])
})

test('the index of the manual, or that of the internals, has a link to every page', () => {
  const linked = new Set(['docs/README.md', 'docs/internals/README.md'].flatMap(linksIn).map(({ to }) => to))
  expect(filesIn('docs', /\.md$/).filter(path => path !== 'docs/README.md' && !linked.has(path))).toEqual([])
})
