// @module-tag slow

import { join } from 'node:path'
import { API, formatDiagnostics, ModuleKind } from 'typescript/sync'
import { expect, test } from 'vitest'
import manifest from '../../../package.json' with { type: 'json' }

const root = join(import.meta.dirname, '../../..')

// The build strips internal declarations without checking whether a public one refers to them.
test('the published declarations compile without skipLibCheck', () => {
  const entries = Object.values(manifest.exports).flatMap(entry =>
    typeof entry === 'string' ? [] : join(root, entry.types),
  )
  using api = new API({ cwd: root })
  const program = api.createProgram([...entries, join(import.meta.dirname, 'public-types.ts')], {
    module: ModuleKind.NodeNext,
    lib: ['lib.es2023.d.ts', 'lib.esnext.disposable.d.ts'],
    types: ['node'],
    strict: true,
    exactOptionalPropertyTypes: true,
  })
  const own = program.getSourceFileNames().filter(file => !file.includes('/node_modules/'))
  const diagnostics = [...program.getSyntacticDiagnostics(own), ...program.getSemanticDiagnostics(own)]
  expect(own.length).toBeGreaterThan(entries.length)
  expect(formatDiagnostics(diagnostics, program)).toBe('')
  expect(own.filter(file => program.getSourceFile(file)!.text.includes('@internal'))).toEqual([])
})
