import { cpSync, lstatSync, mkdirSync, mkdtempSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { Lab } from '../lab/lab.js'
import { judgeDrill } from './checkers/index.js'
import { membersOn } from './layout.js'
import { play } from './play.js'
import { filesOf, type Outcome } from './report.js'
import type { Schedule } from './schedule.js'
import { Site } from './site.js'

export interface DrillOptions {
  /** The folder for the files of failed runs. */
  readonly out?: string
  /** Whether a run that has passed keeps its files too. */
  readonly keep?: boolean
}

/**
 * Plays a schedule in a lab of its own, and judges it.
 * @param project  the folder of an installation
 */
export async function drill(schedule: Schedule, project: string, options: DrillOptions = {}): Promise<Outcome> {
  const { out = join(tmpdir(), 'tutti-drill'), keep = false } = options
  const lab = new Lab()
  try {
    const site = new Site(lab, schedule.layout, project)
    const mishaps = await play(site, schedule).then(
      () => [],
      (error: Error) => [{ checker: 'harness', process: 'drill', what: `could not go on: ${error.message}` }],
    )
    site.journal.record({ type: 'note', text: 'the run is over' })
    const history = site.history()
    await site.each(membersOn(site.layout), member => member.stop('SIGKILL'))
    const { violations, exceptions } = judgeDrill(history)
    const outcome = { schedule, history, exceptions, violations: [...mishaps, ...violations] }
    if (outcome.violations.length === 0 && !keep) return outcome
    mkdirSync(out, { recursive: true })
    const folder = mkdtempSync(join(out, `${schedule.layout.program}-${schedule.seed}-`))
    cpSync(lab.folder, join(folder, 'members'), { recursive: true, filter: path => !lstatSync(path).isSocket() })
    for (const [name, lines] of Object.entries(filesOf(outcome)))
      writeFileSync(join(folder, name), `${lines.join('\n')}\n`)
    return { ...outcome, folder }
  } finally {
    lab.remove()
  }
}
