import { describe, expect, test } from 'vitest'
import { checkOptions } from '../../../src/runtime/options.js'
import { ENTRY_POINTS, exportsOf, membersOf } from './declarations.js'
import { filesIn, textOf } from './files.js'

const pages = filesIn('docs/reference', /\.md$/).map(textOf)
const [index, options, events] = ['src/index.ts', 'docs/reference/options.md', 'docs/reference/events.md']
const root = ENTRY_POINTS.get('tutti')!.replace(index, '')

/** The sections of a text, by the heading of each. A section ends at the next heading of any level. */
const sectionsOf = (text: string): Map<string, string> =>
  new Map(text.split(/^#+ /m).map(section => [section.split('\n', 1)[0], section]))

/** The names at the begin of table rows: `send(data)` is `send`. A row may have several. */
const rowsOf = (text: string): string[] =>
  [...text.matchAll(/^\| (`.*?`) (?:\*\*\w\*\* )?\|/gm)].flatMap(([, cell]) =>
    [...cell.matchAll(/`([\w.]+)/g)].map(([, name]) => name),
  )

const entries = [...ENTRY_POINTS].map(([name, path]) => ({ name, path, exports: exportsOf(path) }))
const ofReference = entries.filter(({ name }) => ['tutti', 'tutti/map', 'tutti/log', 'tutti/sim'].includes(name))

describe('docs/reference', () => {
  test.each(ofReference)('names every export of $name', ({ exports }) => {
    expect(exports.length).toBeGreaterThan(0)
    const isNamed = (name: string) => pages.some(page => new RegExp(`(\`|<|^### )${name}\\b`, 'm').test(page))
    expect(exports.filter(name => !isNamed(name))).toEqual([])
  })

  test('has a row for each public member of the types that have a section', () => {
    const sections = sectionsOf(textOf('docs/reference/api/tutti.md'))
    const checked = ofReference.flatMap(({ path, exports }) =>
      exports
        .map(name => ({ name, members: membersOf(path, name), section: sections.get(name) }))
        .filter(({ members, section }) => section?.includes('\n| ') && members.length > 0),
    )
    expect(checked.map(({ name }) => name)).toEqual(expect.arrayContaining(['Group', 'Message', 'ReplicatedMap']))
    for (const { name, members, section } of checked) {
      const ofMembers = section!.split('\n| event ', 1)[0]
      expect([name, rowsOf(ofMembers).sort()]).toEqual([name, members.sort()])
    }
  })

  test('has a row for each event', () => {
    const section = sectionsOf(textOf(events)).get('Events of a group')!
    expect(rowsOf(section).sort()).toEqual(membersOf(`${root}${index}`, 'GroupEvents').sort())
  })

  test('has a row for each option', () => {
    const [ofJoin, ofSend] = textOf(options).split('## Options of `send`')
    const members = (type: string, prefix = '') => membersOf(`${root}${index}`, type).map(name => prefix + name)
    const known = [...members('JoinOptions'), ...members('Limits', 'limits.'), ...members('LogOptions', 'log.')]
    expect(rowsOf(ofJoin).sort()).toEqual(known.sort())
    expect(rowsOf(ofSend).sort()).toEqual(members('SendOptions').sort())
  })

  test('has the defaults and ranges of the options', () => {
    const ranges = textOf(options).matchAll(/^\| `(?:(limits)\.)?(\w+)` \| (\w+) \| (\d+) to (\d+) \|/gm)
    const checked = [...ranges].map(([, isLimit, name, initial, min, max]) => {
      const check = (value?: number) =>
        checkOptions('orders', isLimit ? { limits: { [name]: value } } : { [name]: value })
      const { rules, ...others } = check()
      if (initial !== 'random') expect({ ...others, ...rules }).toMatchObject({ [name]: Number(initial) })
      for (const value of [min, max]) expect(() => check(Number(value))).not.toThrow()
      for (const value of [Number(min) - 1, Number(max) + 1]) expect(() => check(value), name).toThrow(name)
      return name
    })
    expect(checked.length).toBeGreaterThan(8)
  })
})

describe('all documents', () => {
  const documents = ['README.md', ...filesIn('docs', /\.md$/), ...filesIn('examples', /\.(md|m?js|ts)$/)]

  test('import only names that exist', () => {
    const wrong = documents.flatMap(path =>
      [...textOf(path).matchAll(/^import \{([^}]+)\} from '(tutti[^']*)'/gm)].flatMap(([, names, from]) => {
        const known = entries.find(({ name }) => name === from)?.exports ?? []
        const imported = names.split(',').map(name => name.replace(/^\s*(type )?/, '').split(' ')[0])
        return imported.filter(name => name && !known.includes(name)).map(name => `${path}: ${name} from ${from}`)
      }),
    )
    expect(wrong).toEqual([])
  })

  test('name every entry point of the package', () => {
    const text = documents.map(textOf).join('\n')
    expect(entries.filter(({ name }) => !text.includes(`'${name}'`)).map(({ name }) => name)).toEqual([])
  })
})
