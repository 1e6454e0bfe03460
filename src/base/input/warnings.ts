// Warnings about input that is probably a mistake, but that a working program may pass. Each is emitted only once.

/** A program may pass any number of different inputs. */
const WARNINGS_PER_SUBJECT_MAX = 16

/** For each subject, such as paths, the mistakes that this process has been told about. */
const warned = new Map<string, Set<string>>()

/** Returns true if the caller should warn of this mistake, which happens only once. */
function claimWarning(subject: string, mistake: string): boolean {
  const mistakes = warned.get(subject) ?? new Set()
  if (mistakes.has(mistake) || mistakes.size >= WARNINGS_PER_SUBJECT_MAX) return false
  warned.set(subject, mistakes.add(mistake))
  return true
}

/** Emits a process warning, for code without a logger. The text may quote input, so control characters are removed. */
export const emitWarning = (code: string, text: string): void =>
  process.emitWarning(text.replace(/\p{Cc}/gu, ''), { type: 'TuttiWarning', code })

/** Warns that `input` has more than one plausible meaning. `text` says which one applies, and what to write instead. */
export function warnOfAmbiguity(kind: 'path' | 'address' | 'number' | 'data', input: string, text: string): void {
  if (claimWarning(kind, input)) emitWarning('TUTTI_AMBIGUOUS_INPUT', text)
}
