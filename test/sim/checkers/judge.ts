import type { Checker } from '../../../src/sim/checkers/checker.js'
import { transcript } from './transcript.js'

/** Returns a function that lists the findings of a checker in a transcript. */
export function judgeOf(checker: Checker): (text: string) => string[] {
  return text => checker.check(transcript(text)).map(({ process, what }) => `${process} ${what}`)
}

/** The start of a trace: three members in one view. */
export const trio = `
  a starts
  b starts
  c starts
  a sees 2: a b c
  b sees 2: a b c
  c sees 2: a b c`
