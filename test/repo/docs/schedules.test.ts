import { describe, expect, test } from 'vitest'
import { filesIn, textOf } from './files.js'

/** Schedules that a text cites: (C4), (C4, C25), (C8 ii). */
const citedIn = (text: string): string[] =>
  [...text.matchAll(/\(C\d+[^)]*\)/g)].flatMap(([citation]) => citation.match(/C\d+/g)!)

const known = [...textOf('docs/internals/schedules.md').matchAll(/^## (C\d+)\. /gm)].map(([, code]) => code)

describe('docs/internals/schedules.md', () => {
  test('has every schedule that is cited', { tags: 'slow' }, () => {
    const texts = ['src', 'test', 'bench', 'proto', 'docs'].flatMap(folder => filesIn(folder, /\.(ts|mjs|proto|md)$/))
    const unknown = texts.flatMap(path =>
      citedIn(textOf(path))
        .filter(code => !known.includes(code))
        .map(code => `${path}: ${code}`),
    )
    expect(unknown).toEqual([])
  })

  test('has only schedules that the title of a test cites', () => {
    const played = filesIn('test', /\.test\.ts$/).flatMap(path =>
      [...textOf(path).matchAll(/\(\s*(['"`])(?:(?!\1).)+? (\(C\d+[^)]*\))/g)].flatMap(([, , cited]) => citedIn(cited)),
    )
    expect(new Set(played)).toEqual(new Set(known))
  })
})
