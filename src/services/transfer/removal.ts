import { messageOf } from '../../base/errors.js'
import type { RemovedMessages } from '../../base/types.js'
import { copyLog } from '../../log/backup/copy.js'
import { lastState } from '../../log/checkpoint-state.js'
import { REMOVED_FILE_BYTES_MAX } from '../../log/removed-files.js'
import type { MemberContext } from '../../runtime/context.js'
import type { Checkpointer } from '../checkpoint/checkpointer.js'

const CAUSE =
  'A crash of all members can leave such messages, which were never committed. But if the other members were started ' +
  'from old copies of their logs, or were re-formed, committed writes may be among them'

/**
 * Saves and reports the messages above index `after`, which this member is about to remove because the group lacks
 * them. If they cannot be saved, the member joins anyway: the group may need its vote.
 */
export async function keepRemoved(
  context: MemberContext,
  checkpoints: Checkpointer,
  after: number,
): Promise<RemovedMessages> {
  const { index } = context.journal!.persisted
  const report = (fate: string): void => {
    const problem = `this member removes the messages ${after + 1} to ${index} from its log, because the group does not have them`
    context.reporter.warn('TUTTI_MESSAGES_REMOVED', `${problem}. ${CAUSE}. ${fate}`)
  }
  try {
    const { file, beginsAfter = 0 } = await checkpoints.alone(stateBytes => save(context, stateBytes, after))
    const which = beginsAfter > after ? `The messages from ${beginsAfter + 1} on` : 'The messages'
    report(
      `${which} are kept in ${file}. To print them, run \`tutti log ${context.options.log?.dir ?? 'DIR'} --removed\``,
    )
    return { first: after + 1, last: index, file }
  } catch (error) {
    report(`The messages could not be kept: ${messageOf(error)}`)
    return { first: after + 1, last: index, file: null }
  }
}

/**
 * Saves the whole log, from which a group can be restored. If that is too large, saves the newest messages, those above
 * `beginsAfter`.
 */
async function save(
  { journal, options, clock }: MemberContext,
  stateBytes: number,
  after: number,
): Promise<{ readonly file: string; readonly beginsAfter: number | undefined }> {
  const { port, persisted } = journal!
  const { records, index, last } = persisted
  if (port.keep === undefined) throw new Error('its log port has no method `keep`')
  const release = journal!.retain()
  try {
    const states = (await lastState(port, persisted))?.states
    const from = states === undefined ? 0 : states.index - states.lag
    const isWhole =
      stateBytes < REMOVED_FILE_BYTES_MAX && records.indexWithin(REMOVED_FILE_BYTES_MAX - stateBytes) <= from
    const beginsAfter = isWhole ? undefined : Math.max(after, from, records.indexWithin(REMOVED_FILE_BYTES_MAX))
    if (beginsAfter !== undefined && beginsAfter >= index)
      throw new Error('only a checkpoint has them, and that is too large')
    const bytes = copyLog({
      group: options.group,
      log: port,
      persisted,
      timeOfDayMs: clock.timeOfDay(),
      whenReadable: () => journal!.whenWritten(journal!.last),
      removal: { after, beginsAfter },
    })
    return { file: await port.keep(`${last!.view.tag.toString(16)}-${index}`, bytes), beginsAfter }
  } finally {
    release()
  }
}
