import { optionError } from '../base/errors.js'
import { fromHex, randomId } from '../wire/bytes.js'
import { reformedAfter } from '../wire/reforms.js'
import { encodeView, type Peer } from '../wire/view-codec.js'
import type { Disk, StartTimer } from './disk.js'
import { openLog } from './disk-log.js'
import { readPersistentState } from './read-persistent-state.js'
import { encodeRecord } from './record.js'
import { scanLog } from './scan.js'
import { toolWriter } from './tool-writer.js'

export interface Reformed {
  readonly group: string
  /** Name of the member whose log it is. */
  readonly name: string
  /** Index of the last message of the new group. */
  readonly index: number
  /** Names of the other members of the last view. */
  readonly without: readonly string[]
  /** The log may have gaps. Other members can join only with empty logs. */
  readonly isSalvaged: boolean
}

export interface ReformOptions {
  /** Returns 32 random bits as an unsigned integer. */
  readonly random: () => number
  /** Milliseconds since 1970. */
  readonly timeOfDayMs: number
}

/**
 * Appends a view with the log's member alone, so that its next start re-forms the group from this log. `Group.reform`
 * does the same in a running member.
 *
 * @throws TuttiError  ERR_TUTTI_OPTION if the member was in no view
 */
export async function reform(disk: Disk, timer: StartTimer, { random, timeOfDayMs }: ReformOptions): Promise<Reformed> {
  const { header } = await scanLog(disk, () => {})
  const log = await openLog(disk, timer, { group: header?.group ?? '', salt: random(), sync: 'always' })
  const writer = toolWriter(log)
  try {
    const persisted = await readPersistentState(log, disk.path)
    const { last, isSalvaged } = persisted
    const { view: base, index } = persisted.reformBase
    const self = persisted.owner
    if (last === undefined || self === undefined) {
      throw optionError(`The log in ${disk.path} cannot re-form a group, because its member has never been in a view.`)
    }
    const incarnation = randomId(random)
    const founder: Peer = {
      ...self,
      incarnation,
      voter: true,
      provider: null,
      state: self.state === 'none' ? 'none' : 'held',
    }
    const lineage = randomId(random)
    const view = {
      ...last.view,
      lineage,
      // Members with whole logs must not mistake one with gaps for their own history.
      origin: isSalvaged ? lineage : last.view.origin,
      id: 1,
      tag: random() || 1,
      forks: 0,
      members: [founder],
      tokenBase: Math.max(last.view.tokenBase + index, Math.floor(timeOfDayMs * 1_000)),
      era: 0,
      replaced: [],
      seats: undefined,
      formerSeats: undefined,
      ...reformedAfter(last.view, index, persisted.applicationIndex),
      // A log with gaps, or one that was about to be replaced, may lack messages of its own views.
      ...((isSalvaged || base !== last.view) && { ancestors: undefined }),
    }
    const record = encodeRecord('view', { view: encodeView(view), index, incarnation: fromHex(incarnation) })
    const undo = persisted.undo()
    await writer.write(undo ? [undo, record] : [record])
    const without = last.view.members.map(({ name }) => name).filter(name => name !== self.name)
    return { group: header!.group, name: self.name, index, without, isSalvaged }
  } finally {
    await writer.finish()
  }
}
