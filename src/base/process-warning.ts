/** Emits a process warning, for code without a logger. The text may quote input, so control characters are removed. */
export const emitWarning = (code: string, text: string): void =>
  process.emitWarning(text.replace(/\p{Cc}/gu, ''), { type: 'TuttiWarning', code })
