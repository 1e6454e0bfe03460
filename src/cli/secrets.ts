import { readFileSync } from 'node:fs'
import { TuttiError } from 'tutti'

/** The secrets in the file, or else in the environment, one per line. An empty source gives an empty list, which `join` refuses. */
export function readSecrets(file: string | undefined): string[] | undefined {
  const text = file === undefined ? process.env.TUTTI_SECRET : textOf(file)
  return text?.split(/[\r\n]/).filter(line => line.trim() !== '')
}

function textOf(file: string): string {
  try {
    const bytes = readFileSync(file)
    // Windows PowerShell redirects output as UTF-16.
    const encoding = bytes[0] === 0xff && bytes[1] === 0xfe ? 'utf-16le' : 'utf-8'
    return new TextDecoder(encoding, { fatal: true }).decode(bytes)
  } catch (error) {
    // Without the path, which may be the secret itself by mistake.
    const problem = `--secret-file must name a readable text file (${(error as NodeJS.ErrnoException).code})`
    throw new TuttiError('ERR_TUTTI_OPTION', `${problem}; create one with \`tutti key --secret > FILE\``)
  }
}
