/**
 * Output that the manual shows. The fence of such a block says what checks it:
 *
 * - "text output" is what the preceding JavaScript block prints at one member. snippets.test.ts checks it.
 * - "text output=NAME" is what a command or an example prints. The test that runs it calls `expectShown`.
 *
 * In both, `...` stands for any text, and a run of spaces for any other. With "varies" at the end of the fence, each
 * number stands for any number.
 */
import { expect } from 'vitest'
import { textOf } from './files.js'

export interface Output {
  /** Undefined for the output of a snippet. */
  readonly name: string | undefined
  /** Where the block begins in its page. */
  readonly offset: number
  readonly pattern: RegExp
}

function patternOf(shown: string, varies: boolean): RegExp {
  const literally = (text: string) => {
    const escaped = text.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&').replace(/ +/g, ' +')
    return varies ? escaped.replace(/\d+(?:(?:,|\\\.)\d+)*/g, '\\d+(?:[,.]\\d+)*') : escaped
  }
  const lines = shown.trimEnd().split('\n')
  const source = lines.map(line =>
    line.trim() === '...' ? '(?:.*\\n)*?' : ` *${line.trim().split('...').map(literally).join('.*')} *\\n`,
  )
  return new RegExp(`^${source.join('')}$`)
}

export const outputsIn = (page: string): Output[] =>
  [...page.matchAll(/^```text output(?:=([\w-]+))?( varies)?\n([\s\S]*?)^```$/gm)].map(
    ({ 1: name, 2: varies, 3: shown, index }) => ({ name, offset: index, pattern: patternOf(shown, Boolean(varies)) }),
  )

export const shows = ({ pattern }: Output, printed: string): boolean => pattern.test(`${printed.trimEnd()}\n`)

/** Fails unless a program has printed what the page at `path` shows under `name`. */
export function expectShown(path: string, name: string, printed: string): void {
  const output = outputsIn(textOf(path)).find(output => output.name === name)
  expect(output, `${path} has no block "text output=${name}"`).toBeDefined()
  expect(`${printed.trimEnd()}\n`, `"${name}" in ${path}`).toMatch(output!.pattern)
}
