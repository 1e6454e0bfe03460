import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { mutants } from './mutants.mjs'

const at = (path: string) => join(import.meta.dirname, '../../..', path)

test('every mutant applies to exactly one place in the source', () => {
  const stale = mutants.filter(({ file, find }) => readFileSync(at(file), 'utf8').split(find).length !== 2)
  expect(stale.map(({ name }) => name)).toEqual([])
})

test('every mutant names tests that exist', () => {
  const untested = mutants.filter(({ tests = [] }) => tests.length === 0 || !tests.map(at).every(existsSync))
  expect(untested.map(({ name }) => name)).toEqual([])
})

test('every mutant names a numbered rule, or belongs to the contract', () => {
  const others = mutants.filter(({ name }) => !/^contract: |\b[BCMPRST]\d+/.test(name))
  expect(others.map(({ name }) => name)).toEqual([])
})
