import type { JoinProgress } from '../../base/join-progress.js'

/** Why the member that serves the page cannot show its group. */
export interface MemberAbsence {
  readonly state: 'joining' | 'failed' | 'left'
  readonly group: string | undefined
  /** Pieces of text, of which every second one is code. */
  readonly details: readonly string[]
}

export function joining(progress: JoinProgress | undefined): MemberAbsence {
  const waiting = progress?.waiting
  return { state: 'joining', group: progress?.group, details: waiting ? piecesOf(waiting.remedy, waiting.members) : [] }
}

export const failed = (group: string | undefined, error: Error): MemberAbsence => ({
  state: 'failed',
  group,
  details: piecesOf(error.message),
})

/** @param cause  undefined if the application has called `leave` */
export const left = (group: string, cause: unknown): MemberAbsence => ({
  state: 'left',
  group,
  details: cause instanceof Error ? piecesOf(cause.message) : [],
})

/**
 * Makes a sentence of a message, and splits it at the backticks that enclose code.
 * @param names  users' texts in the message, which must stay as they are
 */
function piecesOf(message: string, names: readonly string[] = []): string[] {
  const beginsWithName = names.some(name => message.startsWith(name))
  const sentence = (beginsWithName ? message : message.replace(/^[a-z]+ /, capitalized)).replace(/\.?$/, '.')
  const masked = names.reduce((text, name) => text.replaceAll(name, () => name.replaceAll('`', '\0')), sentence)
  const pieces = masked.split('`').map(piece => piece.replaceAll('\0', '`'))
  return pieces.length % 2 === 1 ? pieces : [sentence]
}

const capitalized = (word: string): string => word[0].toUpperCase() + word.slice(1)
