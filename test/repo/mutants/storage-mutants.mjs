const GATED = ['test/protocol/recovery/gate.test.ts']
const DAMAGED = ['test/protocol/recovery/damaged-logs.test.ts']
const JOINER = ['test/protocol/majority/lagging-joiner.test.ts']
const FOLDERS = ['test/log/damaged-logs.test.ts']
const VOLUMES = ['test/protocol/recovery/small-volumes.test.ts']
const DAMAGED_LOGS = 'src/log/damaged-logs.ts'
const BYZANTINE = 'src/protocol/byzantine/storage/journal.ts'
const SUPPLIED = ['test/protocol/byzantine/supplied-log.test.ts']
const GATE = 'src/services/event-gate.ts'
const HEALER = 'src/services/log-healer.ts'
const EXPORT = 'src/integrations/export/index.ts'
const OPENING = 'src/log/read-persistent-state.ts'

const mutant = (name, tests, file, find, replace) => ({ name: `storage: ${name}`, file, find, replace, tests })

/** Mistakes with changes that are not durable yet, and with damaged or copied logs. */
export const storageMutants = [
  mutant('applies a change on delivery (R22)', GATED, GATE, 'index <= this.#durability.index', 'true'),
  mutant(
    'lets events overtake a change (R22)',
    GATED,
    GATE,
    'if (this.#isExempt(event))',
    'if (this.#isDurable(event))',
  ),
  mutant(
    'announces a change before its sync (R22)',
    GATED,
    'src/services/durability.ts',
    'journal.whenStored(',
    'journal.whenDelivered(',
  ),
  mutant(
    'saves a change that waits (R22)',
    GATED,
    'src/services/replica/log/replica-log.ts',
    'Math.min(journal.persisted.index, this.#context.deliveredIndex)',
    'journal.persisted.index',
  ),
  mutant(
    'exports a message before it is durable (R22)',
    GATED,
    EXPORT,
    'await this.#group!.internals.durability?.confirm()',
    '',
  ),
  mutant(
    'applies the changes that wait when it is excluded (R23)',
    GATED,
    GATE,
    'if (isDropped) this',
    'if (false) this',
  ),
  mutant('keeps orphans for an export (R23)', GATED, EXPORT, 'this.#backlog.clear()', ''),
  mutant('opens a log with a gap (R24)', DAMAGED, OPENING, 'gap !== undefined', 'false'),
  mutant('does not read its checkpoint (R24)', DAMAGED, OPENING, 'state?.chunks ?? []', '[]'),
  mutant(
    'replaces a log that the others need (R25)',
    DAMAGED,
    HEALER,
    'sound.some(report => isMajority(sound, report))',
    'true',
  ),
  mutant('relies on another damaged log (R25)', DAMAGED, HEALER, ' && diskFault === undefined', ''),
  mutant(
    'founds a group beside its damaged log (R25)',
    DAMAGED,
    'src/protocol/membership/discovery/discovery.ts',
    'this.#options.disk.isDamaged',
    'false',
  ),
  mutant(
    'stops the side without the copy (S7)',
    DAMAGED,
    'src/protocol/membership/choice.ts',
    's.era - (s.beacon.era ?? s.era)',
    '(s.beacon.era ?? s.era) - s.era',
  ),
  mutant(
    'lets a joiner stop a majority (M4)',
    JOINER,
    'src/protocol/view/majority/laggard-detector.ts',
    'slowMs > 0 && out.read.hasParked(rank)',
    "members[rank].state === 'awaited' || (slowMs > 0 && out.read.hasParked(rank))",
  ),
  mutant(
    'throttles a majority without a limit (M4)',
    JOINER,
    'src/services/transfer/log-transfer.ts',
    'this.#journal.unthrottle()',
    '',
  ),
  mutant('room: deletes the folders of an operator (R26)', FOLDERS, DAMAGED_LOGS, 'FOLDER.test(name)', 'FOLDER'),
  mutant('room: deletes the files of an operator (R26)', FOLDERS, DAMAGED_LOGS, '.filter(isLogFile)', ''),
  mutant(
    'room: deletes the newest folder first (R26)',
    FOLDERS,
    'src/node/files/file-disk.ts',
    'a.mtimeMs - b.mtimeMs',
    'b.mtimeMs - a.mtimeMs',
  ),
  mutant(
    'room: deletes a folder for each write that has failed (R26)',
    FOLDERS,
    DAMAGED_LOGS,
    'deletions !== this.#deletions',
    'false',
  ),
  mutant('room: deletes a folder after any error (R26)', FOLDERS, DAMAGED_LOGS, '!isFullError(error) || ', ''),
  mutant('room: deletes a log of another lineage (R26)', VOLUMES, DAMAGED_LOGS, 'return namesOther', 'return false'),
  mutant(
    'room: deletes a log before the new one is complete (R26)',
    VOLUMES,
    'src/runtime/journal.ts',
    'persisted.heldLineage',
    'persisted.last?.view.lineage',
  ),
  mutant(
    'room: deletes a log before the new one has the state (B52)',
    SUPPLIED,
    BYZANTINE,
    'lacksState || this.#isInstalling',
    'this.#isInstalling',
  ),
  mutant(
    'room: deletes a log before the new checkpoint is on disk (B52)',
    SUPPLIED,
    BYZANTINE,
    'lacksState || this.#isInstalling',
    'lacksState',
  ),
  mutant(
    'room: deletes a log before the new one has a vote (B52)',
    SUPPLIED,
    BYZANTINE,
    'if (journal.voter !== null) ',
    '',
  ),
]
