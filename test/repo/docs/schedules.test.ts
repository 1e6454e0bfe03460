import { describe, expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'

/** Schedules that a text cites: (C4), (C4, C25), (C8 ii). */
const citedIn = (text: string): string[] =>
  [...text.matchAll(/\(C\d+[^)]*\)/g)].flatMap(([citation]) => citation.match(/C\d+/g)!)

const page = textOf('docs/internals/schedules.md')
const sections = page.split(/^(?=## )/m)
const codeOf = (section: string): string | undefined => /^## (C\d+)\. /.exec(section)?.[1]

/** Tests and groups of tests whose title cites a schedule. */
const titles = filesIn('test', /\.test\.ts$/).flatMap(path =>
  [...textOf(path).matchAll(/\(\s*(['"`])((?:(?!\1).)+?) (\(C\d+[^)]*\))/g)].map(([, , title, citation]) => ({
    codes: citedIn(citation),
    line: `  - \`${path.replace('test/', '')}\`: ${title.replace(/\$\{.*?\}|%s/g, '…')}\n`,
  })),
)

/** The sections with the tests that there are now. */
const updated = sections.map(section => {
  const lines = titles.filter(({ codes }) => codes.includes(codeOf(section) ?? '')).map(({ line }) => line)
  return section.replace(/(?<=^- \*\*Tests:\*\*\n)( {2}- .*\n)*/m, () => lines.join(''))
})

describe('docs/internals/schedules.md', () => {
  test('has every schedule that is cited', () => {
    const known = new Set(sections.map(codeOf))
    const texts = ['src', 'test', 'bench', 'proto', 'docs'].flatMap(folder => filesIn(folder, /\.(ts|mjs|proto|md)$/))
    const unknown = texts.flatMap(path =>
      citedIn(textOf(path))
        .filter(code => !known.has(code))
        .map(code => `${path}: ${code}`),
    )
    expect(unknown).toEqual([])
  })

  test('names the tests that play each schedule', async () => {
    await expect(updated.join('')).toMatchFileSnapshot('../../../docs/internals/schedules.md')
  })

  test('has a test for every schedule that is not planned', () => {
    const isCovered = (section: string) => /^ {2}- `.+\.test\.ts`: |^- \*\*Planned\*\*$/m.test(section)
    expect(updated.filter(section => codeOf(section) && !isCovered(section)).map(codeOf)).toEqual([])
  })
})
