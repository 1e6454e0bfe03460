import { TuttiError } from 'tutti'
import { readPath } from '../../base/input/paths.js'
import { readBytes, readPublicKeys } from '../key-files.js'
import { wholeNumber } from '../member-options.js'
import type { Fields, PipeExtension } from './extension.js'
import { badCommand } from './fields.js'
import { withTimeout } from './timeout.js'

interface ByzantineFlags {
  readonly key?: string
  readonly members?: string
  readonly roundTimeoutMs?: number
  readonly checkpointBytes?: number
  readonly firstStart?: boolean
  readonly twin?: boolean
}

export const BYZANTINE: PipeExtension<ByzantineFlags> = {
  ops: { reconfigure: ['members', 'timeoutMs'] },

  addOptions(command) {
    command
      .option('--key <file>', "Byzantine mode: this member's private key, from `tutti key`")
      .option('--members <dir>', 'with --key: a directory with NAME.pub for each member')
      .option(
        '--round-timeout-ms <ms>',
        'with --key: delay before a silent primary is replaced (default: 250)',
        wholeNumber,
      )
      .option('--checkpoint-bytes <n>', 'with --key: bytes between checkpoints (default: 32 MiB)', wholeNumber)
      .option('--first-start', 'with --key: this member has never run in the group')
      .option('--twin', 'with --key, for tests: join even if this key is in use')
  },

  joinOptions({ key, members, roundTimeoutMs, checkpointBytes, firstStart, twin }) {
    if ((key ?? members ?? roundTimeoutMs ?? checkpointBytes ?? firstStart ?? twin) === undefined) return {}
    if (key === undefined || members === undefined)
      throw new TuttiError('ERR_TUTTI_OPTION', 'the Byzantine mode needs both --key and --members')
    const keys = { key: readBytes('--key', key), members: readPublicKeys('--members', members) }
    return { byzantine: { ...keys, roundTimeoutMs, checkpointBytes, firstStart, twin } }
  },

  open(pipe) {
    pipe.group.on('faulty', ({ member, proof }) => pipe.event('faulty', { member: member.name, proof }))
    // The 'health' event only reports changes, and some may have happened before `join` resolved.
    const { health } = pipe.group.stats()
    if (health !== null) pipe.event('health', health)
    pipe.group.on('health', changed => pipe.event('health', changed))
    const reconfigure = withTimeout(async (fields, signal) => {
      await pipe.group.reconfigure({ members: listOf(fields), signal })
      return { event: 'reconfigured' }
    })
    return { operations: { reconfigure } }
  },
}

function listOf({ members }: Fields): Record<string, string | Buffer> {
  if (typeof members === 'string') return readPublicKeys('members', readPath('members', members))
  // The API checks the keys.
  if (typeof members === 'object' && members !== null) return members as Record<string, string>
  throw badCommand('`members` must be a directory with NAME.pub for each member, or an object with their PEM keys')
}
