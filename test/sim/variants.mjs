// The variants in which `npm run soak` and `npm run hashes` run each workload of the simulator.
import { withReleases } from '../compat/load-releases.mjs'

/** The flags of `tutti sim` for each variant of a workload. `flagsOf` adds the value of `--release`. */
const FLAGS = {
  plain: [],
  congested: ['--congested'],
  sealed: ['--sealed'],
  logs: ['--logs'],
  followers: ['--voters-max', '3'],
  'followers-congested': ['--voters-max', '3', '--congested'],
  servers: ['--servers', '3', '--no-logs'],
  seats: ['--servers', '3', '--logs'],
  majority: ['--servers', '3', '--logs', '--confirm', 'majority'],
  'majority-congested': ['--servers', '3', '--logs', '--confirm', 'majority', '--congested'],
  'majority-followers': ['--servers', '3', '--logs', '--confirm', 'majority', '--voters-max', '3'],
  everything: ['--servers', '3', '--logs', '--voters-max', '3', '--sealed', '--congested'],
  peers: ['--peers'],
  'peers-servers': ['--peers', '--servers', '3', '--no-logs'],
  'peers-majority': ['--peers', '--servers', '3', '--logs', '--confirm', 'majority'],
  'peers-everything': ['--peers', '--servers', '3', '--logs', '--voters-max', '3', '--sealed', '--congested'],
  'mixed-peers': ['--peers', '--release'],
  mixed: ['--release'],
  'mixed-seats': ['--servers', '3', '--logs', '--release'],
  'mixed-majority': ['--servers', '3', '--logs', '--confirm', 'majority', '--release'],
}

export const VARIANTS = Object.keys(FLAGS)

/** By workload: the flags that it cannot take. */
const IMPOSSIBLE = {
  byzantine: ['--voters-max', '--servers'],
  recovery: ['--no-logs'],
  feed: ['--no-logs'],
  lineages: ['--logs', '--voters-max'],
  replicas: ['--voters-max'],
}

/** By workload: the variants that would repeat another one, because it always has logs, or three servers. */
const REDUNDANT = { recovery: ['logs'], feed: ['logs', 'seats', 'mixed-seats'] }

export const isPossible = (workload, variant) =>
  !FLAGS[variant].some(flag => IMPOSSIBLE[workload]?.includes(flag)) && !REDUNDANT[workload]?.includes(variant)

/** Builds the release that the variant needs from the git history. */
export async function flagsOf(variant) {
  const flags = [...FLAGS[variant]]
  if (flags.at(-1) === '--release')
    flags.push(await withReleases(({ buildRelease, PREVIOUS_RELEASE }) => buildRelease(PREVIOUS_RELEASE)))
  return flags
}
