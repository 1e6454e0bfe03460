import { execFile } from 'node:child_process'
import { promisify } from 'node:util'

/** Runs the command of a folder in bench/. Returns the label of each row, and whether each of its figures is positive. */
export async function rowsOf(folder: string, ...args: string[]): Promise<[string, boolean[]][]> {
  const { stdout } = await promisify(execFile)(process.execPath, [`bench/${folder}/run.mjs`, ...args])
  return [...stdout.matchAll(/^(.*?): (.*)$/gm)].map(([, label, figures]) => [
    label.replace(/\d+\.\d+\.\d+/, 'VERSION'),
    figures.split('; ').map(figure => Number.parseFloat(figure) > 0),
  ])
}
