import { readdirSync, readFileSync } from 'node:fs'
import { expect, test } from 'vitest'

const textsIn = (folder: string, extension: string): [path: string, text: string][] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith(extension))
    .map(name => [name, readFileSync(`${folder}/${name}`, 'utf8')])

test('each chunk with exports has its code in a function, where V8 recognizes constants', () => {
  const chunks = textsIn('dist/chunks', '.js').filter(([, text]) => /^export /m.test(text))
  expect(chunks.length).toBeGreaterThan(0)
  expect(chunks.filter(([, text]) => !/^.* = \(function \(/.test(text)).map(([name]) => name)).toEqual([])
})

test('no module exports a variable, whose changes other chunks would not see', () => {
  const sources = ['src', 'bench', 'campaigns'].flatMap(folder => textsIn(folder, '.ts'))
  expect(sources.filter(([, text]) => /^export (let|var) /m.test(text)).map(([name]) => name)).toEqual([])
})
