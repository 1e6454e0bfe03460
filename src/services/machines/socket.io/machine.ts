import type { ClockPort } from '../../../base/ports.js'
import { APPROXIMATE, type ReplicaOptions } from '../contract.js'
import { decodeCommand } from './command.js'
import { HistoryEntry } from './entry.js'
import { CommandHistory } from './history.js'

/**
 * The history of a Socket.IO cluster. The adapter has its own `apply`, which also delivers the commands.
 * @param keepMs  see `CommandHistory`
 */
export const historyMachine = (
  clock: Pick<ClockPort, 'now'>,
  keepMs?: number,
): ReplicaOptions<CommandHistory, unknown> => ({
  [APPROXIMATE]: true,
  expendable: true,
  initial: () => new CommandHistory(keepMs),
  apply(history, change, { from, token }) {
    const [id, isRepeated, bytes]: unknown[] = Array.isArray(change) ? change : []
    // The adapters count malformed commands.
    if (!(bytes instanceof Uint8Array)) return
    if (typeof id !== 'string') {
      const command = decodeCommand(bytes)
      if (command !== undefined) history.change(command, from.incarnation, clock.now())
    } else if (!isRepeated || !history.has(id))
      history.add(new HistoryEntry(id, from.incarnation, Number(token), bytes, clock.now()))
  },
  snapshot: history => history.snapshot(clock.now()),
  restore: parts => CommandHistory.restore(Buffer.concat(parts), keepMs, clock.now()),
  enterView(history, members) {
    history.keep(server => members.some(({ incarnation }) => incarnation === server), clock.now())
    // No command is computed from the history, so none has to be withdrawn.
    return false
  },
  prune: history => history.prune(clock.now()),
})
