import { aborted, onAbort } from '../base/async.js'
import { TuttiError } from '../base/errors.js'
import type { Ports } from '../base/ports.js'
import type { PersistentState } from '../log/persistent-state.js'
import { ROTATION_REMEDY } from '../log/rotated-files.js'
import type { JoinOptions } from '../runtime/join-options.js'
import { warn } from '../runtime/logger.js'
import { type CheckedOptions, checkOptions, checkRoomForSeal } from '../runtime/options.js'
import type { openByzantineMode } from './byzantine.js'
import { CrashTolerantMode, openLoggedMode } from './crash-tolerant.js'
import { Group } from './group.js'
import type { Mode } from './mode.js'

let openByzantine: typeof openByzantineMode | undefined

/**
 * @internal The code of the Byzantine mode is imported when a member needs it. An import takes real time, so the
 * simulator provides that code in advance.
 */
export function preloadByzantineMode(open: typeof openByzantineMode): void {
  openByzantine = open
}

/**
 * Joins a group with the given ports, which the group closes when the member has left. Resolves when the member
 * votes and the group has `expect` members.
 */
export async function openGroup(name: string, options: JoinOptions, ports: Ports): Promise<Group> {
  let checked: CheckedOptions
  try {
    checked = checkOptions(name, options)
  } catch (error) {
    await close(ports)
    throw error
  }
  const ignore = (option: string, advice: string): void =>
    warn(checked, 'TUTTI_OPTION_IGNORED', `openGroup ignores the option ${option}: ${advice}`)
  if (options.leaveOn?.length) ignore('leaveOn', 'call group.leave() on these signals')
  if (checked.exitOnFailure) ignore('exitOnFailure', "listen for 'error' and 'left'")
  if (options.faults !== undefined) ignore('faults', 'inject them in the network port')
  return openChecked(checked, ports)
}

/**
 * `openGroup` with options that are already checked.
 * @param created  called with the group before it joins
 * @param visited  see `readPersistentState`
 */
export async function openChecked(
  options: CheckedOptions,
  ports: Ports,
  created: (group: Group) => void = () => {},
  visited?: PersistentState,
): Promise<Group> {
  const { signal } = options
  let mode: Mode
  try {
    checkRoomForSeal(options, ports)
    warnOfRotation(options, ports.log?.rotated)
    if (options.byzantine !== undefined) mode = await (openByzantine ?? (await importByzantineMode()))(options, ports)
    else
      mode =
        ports.log === undefined ? new CrashTolerantMode(undefined) : await openLoggedMode(options, ports.log, visited)
    if (mode.persisted?.isSalvaged) throw salvaged(options.log?.dir)
    if (signal?.aborted) throw aborted(signal)
  } catch (error) {
    await close(ports)
    throw error
  }
  const ready = Promise.withResolvers<Group>()
  const group = new Group(options, ports, ready, mode)
  created(group)
  const detach = onAbort(signal, () => {
    ready.reject(aborted(signal!))
    group.leave().catch(() => {})
  })
  try {
    return await ready.promise
  } finally {
    detach()
  }
}

const importByzantineMode = async (): Promise<typeof openByzantineMode> =>
  (await import('./byzantine.js')).openByzantineMode

function warnOfRotation(options: CheckedOptions, [first, ...more]: readonly string[] = []): void {
  if (first === undefined) return
  const files = more.length === 0 ? first : `${first} and ${more.length} more such files`
  const problem = `${options.log?.dir ?? "the log's directory"} has ${files}, so a job seems to rotate the files there`
  warn(options, 'TUTTI_LOG_ROTATED', `${problem}. ${ROTATION_REMEDY} Then delete the rotated copies`)
}

const salvaged = (dir = 'DIR') =>
  new TuttiError(
    'ERR_TUTTI_LOG_CORRUPT',
    `The log in ${dir} was salvaged, so it may lack messages and votes. ` +
      'If another member has a complete log, start this member with an empty directory. ' +
      `Otherwise, run \`tutti log ${dir} --reform\` to re-form the group from this log.`,
  )

async function close({ network, log }: Ports): Promise<void> {
  await network.close()
  await log?.close()
}
