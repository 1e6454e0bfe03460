// @module-tag slow

import { join } from 'node:path'
import { expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }
import ts from '../../typescript.js'

const root = join(import.meta.dirname, '../../..')

// The build strips internal declarations without checking whether a public one refers to them.
test('the published declarations compile without skipLibCheck', () => {
  const entries = Object.values(manifest.exports).flatMap(entry =>
    typeof entry === 'string' ? [] : join(root, entry.types),
  )
  const program = ts.createProgram([...entries, join(import.meta.dirname, 'public-types.ts')], {
    module: ts.ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    types: ['node'],
    strict: true,
    exactOptionalPropertyTypes: true,
  })
  const own = program.getSourceFiles().filter(({ fileName }) => !fileName.includes('/node_modules/'))
  const diagnostics = own.flatMap(file => [
    ...program.getSyntacticDiagnostics(file),
    ...program.getSemanticDiagnostics(file),
  ])
  expect(own.length).toBeGreaterThan(entries.length)
  expect(ts.formatDiagnostics(diagnostics, ts.createCompilerHost({}))).toBe('')
  expect(own.filter(({ text }) => text.includes('@internal')).map(({ fileName }) => fileName)).toEqual([])
})
