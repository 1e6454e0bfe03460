import { type Group, TuttiError } from 'tutti'
import type { CheckpointCommand } from './codec.js'
import type { EventOutput } from './event-output.js'

/** Writes the program's state to the log, and then an event: `checkpointed`, or `error`. */
export async function writeCheckpoint(
  group: Pick<Group, 'checkpoint'>,
  output: EventOutput,
  { after = output.n, data, id }: CheckpointCommand,
): Promise<void> {
  const { indexes } = output
  await answer(output, id, async () => {
    if (after > output.n) throw new Error(`a checkpoint cannot follow event ${after}: the last one is ${output.n}`)
    if (after < indexes.replacedN)
      throw new Error(
        `event ${indexes.replacedN} has replaced the state after event ${after}: write a later checkpoint`,
      )
    const { index } = await group.checkpoint({ data, index: indexes.upTo(after) })
    indexes.forget(after)
    output.event('checkpointed', { index, id })
  })
}

/** Re-forms the group from this member, or writes an `error` event. */
export const reform = (group: Pick<Group, 'reform'>, output: EventOutput): Promise<void> =>
  answer(output, undefined, async () => group.reform())

async function answer(output: EventOutput, id: string | undefined, act: () => Promise<void>): Promise<void> {
  try {
    await act()
  } catch (error) {
    const code = error instanceof TuttiError ? error.code : 'ERR_TUTTI_COMMAND'
    output.event('error', { code, message: (error as Error).message, id })
  }
}
