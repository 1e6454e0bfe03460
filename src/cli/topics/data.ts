import { TuttiError } from 'tutti'
import { parseJson } from '../json.js'

export const DATA_HELP = 'JSON, or any other text as a string; - reads it from standard input'

const INPUT_BYTES_MAX = 64 * 1_048_576
const BROKEN_OBJECT = `the data begins with { but is not valid JSON. In the shell, quote it as in '{"cents":30}'`
const AS_FILE = 'To send a file, use `tutti send`'

/** The value that an argument stands for. @throws TuttiError if it is a broken object, or if the input is not text */
export async function dataOf(argument: string): Promise<unknown> {
  const text = argument === '-' ? textOf(await readInput()) : argument
  try {
    return parseJson(text)
  } catch {
    if (text.trimStart().startsWith('{')) throw new TuttiError('ERR_TUTTI_OPTION', BROKEN_OBJECT)
    return text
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
