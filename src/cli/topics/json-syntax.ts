// Finds the place at which a text stops being JSON. The errors of `JSON.parse` give it only for some mistakes, and in
// words that differ between the versions of Node.js.

const SPACE = /[ \t\r\n]*/y
/** The characters of a string that need no escape. */
const PLAIN = /[ !#-[\]-\uffff]*/y
const ESCAPE = /\\(?:["\\/bfnrt]|u[\da-fA-F]{4})/y
const ESCAPE_BEGIN = /\\(?:u[\da-fA-F]{0,3})?/y
/** As much of a number as could still be continued. The number is whole if this ends with a digit. */
const NUMBER_BEGIN = /-?(?:(?:0|[1-9]\d*)(?:\.(?!\d)|(?:\.\d+)?(?:[eE][+-]?\d*)?))?/y
const WORDS = ['true', 'false', 'null']

/**
 * The offset of the first character that JSON does not allow there, or the length of a text that ends too early.
 * Undefined for valid JSON.
 */
export function syntaxErrorIn(text: string): number | undefined {
  const scanner = new Scanner(text)
  return scanner.readAll() ? undefined : scanner.offset
}

/** Each method that returns false leaves `offset` at the mistake. */
class Scanner {
  offset = 0
  readonly #text: string

  constructor(text: string) {
    this.#text = text
  }

  /** It does not recurse, because the input decides the depth. */
  readAll(): boolean {
    const closers: string[] = []
    do {
      if (closers.at(-1) === '}' && !(this.#readString() && this.#take(':'))) return false
      const closer = this.#take('[') ? ']' : this.#take('{') ? '}' : undefined
      if (closer === undefined && !this.#readScalar()) return false
      if (closer !== undefined && !this.#take(closer)) {
        closers.push(closer)
        continue
      }
      while (closers.length > 0 && !this.#take(',')) if (!this.#take(closers.pop()!)) return false
    } while (closers.length > 0)
    this.#skip(SPACE)
    return this.offset === this.#text.length
  }

  #readScalar(): boolean {
    this.#skip(SPACE)
    const first = this.#text[this.offset]
    if (first === '"') return this.#readString()
    const word = WORDS.find(each => each[0] === first)
    if (word !== undefined) return [...word].every(letter => this.#takeNext(letter))
    return this.#skip(NUMBER_BEGIN) && /\d/.test(this.#text[this.offset - 1])
  }

  #readString(): boolean {
    if (!this.#take('"')) return false
    do this.#skip(PLAIN)
    while (this.#skip(ESCAPE))
    return !this.#skip(ESCAPE_BEGIN) && this.#takeNext('"')
  }

  /** Like `#takeNext`, but after any white space. */
  #take(character: string): boolean {
    this.#skip(SPACE)
    return this.#takeNext(character)
  }

  #takeNext(character: string): boolean {
    if (this.#text[this.offset] !== character) return false
    this.offset++
    return true
  }

  /** Returns whether it has passed any character. */
  #skip(pattern: RegExp): boolean {
    const begin = this.offset
    pattern.lastIndex = begin
    if (pattern.test(this.#text)) this.offset = pattern.lastIndex
    return this.offset > begin
  }
}
