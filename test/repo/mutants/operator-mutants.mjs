const BACKUP = ['test/protocol/operator/backup.test.ts']
const REFORMING = ['test/protocol/operator/reforming.test.ts']
const REMOVAL = ['test/protocol/operator/removal.test.ts']

/** Faults in the commands of an operator. */
export const operatorMutants = [
  {
    name: 'operator: a member carries out an instruction without a ticket',
    file: 'src/protocol/engine/instructions.ts',
    find: 'toHex(request.ticket ?? new Uint8Array()) !== ticket.id',
    replace: 'false',
    tests: REFORMING,
  },
  {
    name: 'operator: a member with a quorum re-forms the group',
    file: 'src/protocol/engine/instructions.ts',
    find: "if (hasQuorum) return 'has quorum'",
    replace: '',
    tests: REFORMING,
  },
  {
    name: 'operator: a member carries out an instruction for an earlier view',
    file: 'src/protocol/engine/instructions.ts',
    find: 'this.#isCurrent(request) ?',
    replace: 'true ?',
    tests: REFORMING,
  },
  {
    name: 'operator: re-forms a minority although it reaches the quorum',
    file: 'src/cli/operator/reforming.ts',
    find: 'if (running.length > 0)',
    replace: 'if (false)',
    tests: REFORMING,
  },
  {
    name: 'operator: re-forms from a shorter log',
    file: 'src/cli/operator/reforming.ts',
    find: 'compareHistories(b, a)',
    replace: '0',
    tests: REFORMING,
  },
  {
    name: 'operator: removes a member that the group needs',
    file: 'src/protocol/engine/instructions.ts',
    find: 'others.length < view.quorumMin ||',
    replace: '',
    tests: REMOVAL,
  },
  {
    name: 'backup: a restored group keeps the origin of the old one',
    file: 'src/log/backup/restore.ts',
    find: 'origin: lineage,',
    replace: '',
    tests: BACKUP,
  },
  {
    name: 'backup: the tokens of a restored group begin with the time of day alone',
    file: 'src/log/backup/restore.ts',
    find: 'last.tokenBase + summary.index',
    replace: '0',
    tests: BACKUP,
  },
  {
    name: 'backup: leaves out the changes of a state that the checkpoint lacks',
    file: 'src/log/backup/copy.ts',
    find: ' - checkpoint.states.lag',
    replace: '',
    tests: BACKUP,
  },
  {
    name: 'backup: restores over a log',
    file: 'src/node/files/backup-files.ts',
    find: '(await readdir(disk.path)).some(isLogFile)',
    replace: 'false',
    tests: ['test/log/backup.test.ts'],
  },
]
