import { setTimeout as delay } from 'node:timers/promises'
import { Command, InvalidArgumentError, Option } from 'commander'
import { type DrillOptions, drill } from './drill.js'
import { Installation } from './installation.js'
import { PROGRAMS, type Program } from './layout.js'
import { reportOf } from './report.js'
import { type Schedule, scheduleOf } from './schedule.js'
import { whyNoSite } from './site.js'

interface Flags extends DrillOptions {
  readonly seed: number
  readonly seeds: number
  readonly program?: Program
  readonly seconds: number
  readonly jobs: number
  readonly package?: string
  readonly list?: boolean
}

/** Members need most of their CPU time as they start. */
const STAGGER_MS = 5_000

const integerFrom = (min: number) => (text: string) => {
  if (!/^\d{1,15}$/.test(text) || Number(text) < min) throw new InvalidArgumentError(`Expected an integer from ${min}.`)
  return Number(text)
}

export const command: Command = new Command('npm run drill --')
  .description('Runs seeded schedules of real faults against the installed package. Needs root.')
  .option('--seed <first>', 'the first seed', integerFrom(0), 1)
  .option('--seeds <count>', 'number of seeds for each program', integerFrom(1), 1)
  .addOption(new Option('--program <name>', 'run only this program').choices(PROGRAMS))
  .option('--seconds <time>', 'about how long the faults of a schedule go on', integerFrom(1), 30)
  .option('--jobs <count>', 'how many schedules run at once', integerFrom(1), 3)
  .option(
    '--package <source>',
    'the commit of the previous release, a built checkout or a tarball (default: this checkout)',
  )
  .option('--out <folder>', 'where failed runs keep their files (default: tutti-drill in the temporary folder)')
  .option('--keep', 'keep the files of all runs')
  .option('--list', 'print the schedules instead of running them')
  .action(campaign)

async function campaign(flags: Flags): Promise<void> {
  const programs = flags.program === undefined ? PROGRAMS : [flags.program]
  const seeds = Array.from({ length: flags.seeds }, (_, i) => flags.seed + i)
  const schedules = seeds.flatMap(seed => programs.map(program => scheduleOf(seed, program, flags.seconds)))
  if (flags.list) return console.log(schedules.map(schedule => JSON.stringify(schedule)).join('\n'))
  const obstacle = whyNoSite()
  if (obstacle !== undefined) command.error(`The drill cannot run here: ${obstacle}`)

  const { folder } = new Installation(flags.package)
  const waiting = schedules.values()
  let failures = 0
  const work = async (job: number): Promise<void> => {
    await delay(job * STAGGER_MS)
    for (const schedule of waiting) {
      const outcome = await drill(schedule, folder, flags)
      if (outcome.violations.length > 0) failures++
      console.log(reportOf(outcome, commandOf(schedule, flags.package)))
    }
  }
  await Promise.all(Array.from({ length: Math.min(flags.jobs, schedules.length) }, (_, job) => work(job)))
  console.log(`${schedules.length - failures} passed, ${failures} failed`)
  if (failures > 0) process.exitCode = 1
}

function commandOf({ layout, seed, seconds }: Schedule, source: string | undefined): string {
  const flags = `--program ${layout.program} --seed ${seed} --seconds ${seconds}`
  return `${command.name()} ${flags}${source === undefined ? '' : ` --package '${source}'`}`
}
