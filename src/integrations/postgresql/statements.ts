const LETTER = 'a-z_\\u0080-\\uffff'
/** The tokens that can hide a semicolon or a keyword, then words, then any other character. */
const TOKEN = new RegExp(
  [
    '--[^\\n\\r]*',
    '/\\*',
    "e'(?:[^'\\\\]+|\\\\.|'')*'?",
    "'[^']*'?",
    '"[^"]*"?',
    `\\$(?:[${LETTER}][${LETTER}\\d]*)?\\$`,
    `[${LETTER}][${LETTER}\\d$]*`,
    '\\S',
  ].join('|'),
  'gis',
)
const HEAD_TOKENS = 12
const CONTROL = /^(?:BEGIN|START|COMMIT|END|ABORT|PREPARE TRANSACTION|ROLLBACK(?! (?:WORK |TRANSACTION )?TO\b))(?= |$)/
const ISOLATION =
  /^SET (?:LOCAL )?TRANSACTION .*?(ISOLATION LEVEL (?:SERIALIZABLE|REPEATABLE READ|READ (?:UN)?COMMITTED))/

/** The first keyword of a statement in the text that begins or ends a transaction. */
export function transactionControlIn(text: string): string | undefined {
  for (const head of headsOf(text)) {
    const keyword = CONTROL.exec(head)?.[0]
    if (keyword !== undefined) return keyword
  }
  return undefined
}

/** The clause `ISOLATION LEVEL …` if the text begins by setting one, else an empty string. */
export function isolationIn(text: string): string {
  const [head = ''] = headsOf(text)
  return ISOLATION.exec(head)?.[1] ?? ''
}

/** The first tokens of each statement, in capitals and with single spaces. */
function* headsOf(text: string): Generator<string> {
  let head: string[] = []
  let previous = ''
  // The body of a function, from BEGIN ATOMIC to END, has semicolons of its own.
  let isInBody = false
  for (const token of tokensOf(text)) {
    if (token === 'ATOMIC' && previous === 'BEGIN' && head[0] === 'CREATE') isInBody = true
    else if (token === 'END' && (previous === ';' || previous === 'ATOMIC')) isInBody = false
    previous = token
    if (token === ';' && !isInBody) {
      if (head.length > 0) yield head.join(' ')
      head = []
    } else if (head.length < HEAD_TOKENS) head.push(token)
  }
  if (head.length > 0) yield head.join(' ')
}

/** Skips comments, and yields a single quotation mark in place of any quoted text. */
function* tokensOf(text: string): Generator<string> {
  for (let at = 0; ;) {
    TOKEN.lastIndex = at
    const token = TOKEN.exec(text)?.[0]
    if (token === undefined) return
    at = TOKEN.lastIndex
    if (token === '/*') at = endOfComment(text, at)
    else if (token.length > 1 && token[0] === '$') {
      const end = text.indexOf(token, at)
      at = end < 0 ? text.length : end + token.length
      yield "'"
    } else if (!token.startsWith('--')) yield /^(?:e?'|")/i.test(token) ? "'" : token.toUpperCase()
  }
}

/** Returns the position after a block comment. In PostgreSQL, these can be nested. */
function endOfComment(text: string, from: number): number {
  const mark = /\/\*|\*\//g
  mark.lastIndex = from
  for (let depth = 1; depth > 0;) {
    const found = mark.exec(text)
    if (found === null) return text.length
    depth += found[0] === '/*' ? 1 : -1
  }
  return mark.lastIndex
}
