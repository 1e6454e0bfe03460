import { readFileSync } from 'node:fs'
import { describe, expect, test } from 'vitest'
import { byTier } from '../tier.js'
import { allowWarnings, FAULT_WARNINGS, warningsOf } from '../warnings/warnings.js'
import { FEATURES } from './features.js'
import { FORMS, type FormName } from './forms.js'
import { GUARANTEES } from './guarantees.js'
import { type Cell, cellOf, type Row } from './row.js'
import { Site } from './site.js'

allowWarnings(...FAULT_WARNINGS)

const NAMES = Object.keys(FORMS) as FormName[]
const SEEDS = byTier(1, 1, 50)

async function check(row: Row, form: FormName, seed: number): Promise<void> {
  const cell = cellOf(row, form)
  const reports = async () => (cell.is === 'reported' ? (await warningsOf(cell.code)).length : 0)
  const before = await reports()
  const isSpread = row.spansHosts && FORMS[form].isOneHost
  const spread = { isOneHost: false, optionsOf: () => ({ secret: false as const }) }
  const playing = row.play(new Site({ ...FORMS[form], ...(isSpread && spread) }, seed))
  if (cell.is === 'refused')
    return expect(playing).rejects.toMatchObject({
      code: cell.code,
      message: expect.stringContaining(cell.alternative),
    })
  expect(await playing, `seed ${seed}`).toBe(cell.is === 'held')
  if (cell.is === 'reported') expect(await reports(), cell.code).toBeGreaterThan(before)
}

for (const row of [...GUARANTEES, ...FEATURES])
  describe(row.promise.replace(/\[(.*?)\]\(.*?\)/, '$1'), () => {
    // The quick tier has the simplest form in which the promise holds.
    const quick = NAMES.find(form => cellOf(row, form).is === 'held')
    for (const form of NAMES)
      test(`${form}: ${cellOf(row, form).is}`, { tags: form === quick ? [] : 'slow' }, async () => {
        for (let seed = 1; seed <= SEEDS; seed++) await check(row, form, seed)
      })
  })

function textOf(cell: Cell, { needs }: Row): string {
  if (cell.is === 'refused') return `Refused${needs ? ` (no ${needs})` : ''}: use ${cell.alternative}`
  if (cell.is === 'reported') return `No: \`${cell.code}\``
  return 'Yes'
}

function tableOf(rows: Row[]): string {
  const head = ['', ...NAMES.map(form => FORMS[form].title)]
  const body = rows.map(row => [row.promise, ...NAMES.map(form => textOf(cellOf(row, form), row))])
  return [head, head.map(() => '---'), ...body].map(cells => `| ${cells.join(' | ')} |\n`).join('')
}

test("the manual's tables match the rows (npm test -- contract -u)", async () => {
  const path = '../../docs/reference/contract.md'
  const tables = { guarantees: GUARANTEES, features: FEATURES }
  const page = readFileSync(new URL(path, import.meta.url), 'utf8')
  const filled = page.replace(/(<!-- (\w+) -->\n).*?(?=<!-- \/)/gs, (_, mark, name) => mark + tableOf(tables[name]))
  await expect(filled).toMatchFileSnapshot(path)
})
