import { TuttiError } from 'tutti'
import { parseJson } from '../json.js'

export const DATA_HELP = 'JSON, or any other text as a string; - reads it from standard input'

const INPUT_BYTES_MAX = 64 * 1_048_576
const AS_FILE = 'To send a file, use `tutti send`'
const ARGUMENT_ADVICE =
  `In the shell, put JSON in single quotes, as in '{"cents":30}'. ` +
  `To send the data as text, write it as a JSON string, as in '"[[text]]"'`
const INPUT_ADVICE = 'To send the data as text, write it as a JSON string, as `jq -Rs .` does'
/** An object, or an array that begins with an object, an array or a string. Text such as `[INFO] ready` is neither. */
const JSON_BEGIN = /^\s*(?:\{|\[\s*[{["])/
const ENDS_EARLY = 'it ends too early'
/** The end of those messages of `JSON.parse` that do not quote the text. */
const POSITION = / at position (\d+) \(line \d+ column \d+\)$/

/**
 * The value that an argument stands for.
 * @param isRetained  whether the value replaces a retained one
 * @throws TuttiError if it is broken JSON, if the input is not text, or if a retained value would be blank
 */
export async function dataOf(argument: string, isRetained = false): Promise<unknown> {
  const isInput = argument === '-'
  const text = isInput ? textOf(await readInput()) : argument
  // That is what a failed command leaves, before the pipe or in `"$(COMMAND)"`.
  if (isRetained && text.trim() === '') {
    const problem = `${isInput ? 'standard input' : 'the data'} is empty, and would erase the retained value`
    throw new TuttiError('ERR_TUTTI_OPTION', `${problem}. To retain an empty string, pass '""' as the data`)
  }
  // `"$(cat FILE)"` keeps the file's byte order mark.
  const json = text.replace(/^\ufeff/, '')
  const mistake = mistakeIn(json)
  if (mistake === undefined) return parseJson(json)
  const isCutArray = mistake === ENDS_EARLY && json.trimStart().startsWith('[')
  if (!isCutArray && !JSON_BEGIN.test(json)) return text
  const problem = `the data begins like JSON, but is not valid: ${mistake}`
  throw new TuttiError('ERR_TUTTI_OPTION', `${problem}. ${isInput ? INPUT_ADVICE : ARGUMENT_ADVICE}`)
}

/** Undefined for valid JSON. */
function mistakeIn(json: string): string | undefined {
  try {
    JSON.parse(json)
    return undefined
  } catch (error) {
    const { message } = error as SyntaxError
    if (message.startsWith('Unexpected end') || Number(POSITION.exec(message)?.[1]) === json.length) return ENDS_EARLY
    // The message may quote the text, which must not control the terminal.
    return message.replace(/[\p{Cc}\p{Cf}]/gu, character => `\\u{${character.codePointAt(0)!.toString(16)}}`)
  }
}

async function readInput(): Promise<Buffer> {
  const chunks: Buffer[] = []
  let bytes = 0
  for await (const chunk of process.stdin) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > INPUT_BYTES_MAX)
      throw new TuttiError(
        'ERR_TUTTI_MESSAGE_SIZE',
        `standard input has more than ${INPUT_BYTES_MAX} bytes. ${AS_FILE}`,
      )
  }
  return Buffer.concat(chunks)
}

/** Without the newline that `echo` adds. */
function textOf(bytes: Buffer): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes).replace(/\r?\n$/, '')
  } catch {
    throw new TuttiError('ERR_TUTTI_OPTION', `standard input is not text in UTF-8. ${AS_FILE}`)
  }
}
