import { describe, expect, test } from 'vitest'
import { checkOptions } from '../../../src/runtime/options.js'
import { commandsIn, runHere } from '../../cli/run-here.js'
import { ENTRY_POINTS, exportsOf, membersOf, optionsOf } from './declarations.js'
import { filesIn, textOf } from './files.js'

const [index, options, events] = ['src/index.ts', 'docs/reference/options.md', 'docs/reference/events.md']
const root = ENTRY_POINTS.get('tutti')!.replace(index, '')

/** The sections of a text, by the heading of each. A section ends at the next heading of level 2. */
const sectionsOf = (text: string): Map<string, string> =>
  new Map(text.split(/^## /m).map(section => [section.split('\n', 1)[0], section]))

/** The names at the start of table rows: `send(data)` is `send`. A row may have several. */
const rowsOf = (text: string): string[] =>
  [...text.matchAll(/^\| (`.*?`) (?:\*\*\w\*\* )?\|/gm)].flatMap(([, cell]) =>
    [...cell.matchAll(/`([\w.]+)/g)].map(([, name]) => name),
  )

const entries = [...ENTRY_POINTS].map(([name, path]) => ({ name, path, exports: exportsOf(path) }))

/** Methods that have their own heading, such as `group.send(data)`. */
const methodsOf = (text: string): string[] => [...text.matchAll(/^### `\w+\.(\w+)/gm)].map(([, name]) => name)

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
const inBytes = (text: string): string =>
  text.replace(/(\d+) ([KMGT]iB)/g, (_, count, unit) => String(count * 1024 ** UNITS.indexOf(unit)))

/** The options, such as `RespondOptions.signal`, that occur in no code span of a text. */
function unnamedOptions(types: ReadonlyMap<string, string[]>, text: string): string[] {
  const code = [...text.replace(/^```.*?^```/gms, '').matchAll(/`[^`]+`/g)].join(' ')
  const isNamed = (option: string) => new RegExp(`\\b${option}\\b`).test(code)
  return [...types].flatMap(([type, names]) => names.filter(name => !isNamed(name)).map(name => `${type}.${name}`))
}

test('an option is missed although its type has no section', { tags: 'slow' }, () => {
  const text = textOf('docs/reference/api/bus.md').replaceAll('runningMax', 'other')
  expect(unnamedOptions(optionsOf('tutti/bus'), text)).toEqual(['RespondOptions.runningMax'])
})

/** By entry point: the pages that continue its own. */
const FURTHER_PAGES: Record<string, string[]> = {
  tutti: ['group', 'messages', 'streams', 'calls', 'replicas', 'checkpoints', 'stats', 'byzantine'],
}

describe.each(entries)('the reference page of $name', ({ name, path, exports }) => {
  const pages = [name.replace('tutti/', '').replaceAll('/', '-'), ...(FURTHER_PAGES[name] ?? [])]
  const page = () => pages.map(each => textOf(`docs/reference/api/${each}.md`)).join('\n')

  test('names every export', () => {
    expect(exports.length).toBeGreaterThan(0)
    expect(exports.filter(name => !new RegExp(`(\`|<|^#+ )${name}\\b`, 'm').test(page()))).toEqual([])
  })

  test('names every option', { tags: 'slow' }, () => {
    const text = name === 'tutti' ? page() + textOf(options) : page()
    expect(unnamedOptions(optionsOf(name), text)).toEqual([])
  })

  test('lists exactly the properties and methods of each type that has a section', { tags: 'slow' }, () => {
    const sections = sectionsOf(page())
    if (name === 'tutti') expect([...sections.keys()]).toEqual(expect.arrayContaining(['Group', 'Message']))
    for (const type of exports) {
      const [section = ''] = sections.get(type)?.split('\n| Event ') ?? []
      // Each method of a group is on the page of its subject.
      const listed = [...rowsOf(section.split('\n### ')[0]), ...methodsOf(type === 'Group' ? page() : section)]
      const declared = [...new Set(membersOf(path, type))]
      if (listed.length > 0 && declared.length > 0) expect.soft(listed.sort(), type).toEqual(declared.sort())
    }
  })
})

describe('docs/reference', () => {
  test('has a section for each command', async () => {
    const commands = commandsIn((await runHere('--help')).stdout)
    const headings = [...textOf('docs/reference/cli.md').matchAll(/^## tutti ([\w-]+)/gm)].map(([, name]) => name)
    expect(new Set(headings)).toEqual(new Set(commands))
  })

  test('has a row for each event', () => {
    const section = sectionsOf(textOf(events)).get('Group events')!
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
    const ranges = inBytes(textOf(options)).matchAll(/^\| `(?:(limits)\.)?(\w+)` \| (\w+) \| (\d+) to (\d+) \|/gm)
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
})
