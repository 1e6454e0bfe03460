import { optionError, type TuttiError } from '../../../base/errors.js'
import type { LogPort } from '../../../base/ports.js'
import { RECORD_TYPES } from '../../../log/record.js'
import { JOURNAL_RECORD, type JournalRecord } from '../messages.js'
import { type AgreedSettings, digestOf, FIRST_EPOCH, isSameMember, type Roster } from '../roster.js'

type Mark = Pick<JournalRecord, 'roster' | 'owner' | 'author'>

export const settingsDigest = ({ group, messageBytesMax, checkpointBytes, hasState, hasLog }: AgreedSettings): string =>
  digestOf(JSON.stringify([group, messageBytesMax, checkpointBytes, hasState, hasLog]))

/**
 * Marks the records of a log with its member and its group, and recognizes them. The members may have changed since.
 */
export class LogOwner {
  /** The roster of the log's records of the first epoch; without any, the one in the options. */
  readonly genesis: Roster
  readonly #listed: Roster
  readonly #name: string
  readonly #settings: string

  /** @param listed  the roster in the options  @param first  the first record that is read */
  static async of(port: LogPort, first: number, listed: Roster, name: string): Promise<LogOwner> {
    let digest: string | undefined
    for await (const records of port.read(first)) {
      for (const { type, body } of records) {
        const record = type === RECORD_TYPES.byzantine ? JOURNAL_RECORD.decode(body) : null
        if (record === null) continue
        if (record.genesisGroup)
          return new LogOwner(listed.with(record.genesisMembers, FIRST_EPOCH, record.genesisGroup), listed, name)
        digest ??= record.author === undefined ? record.roster : listed.digest
        if (digest === listed.digest) return new LogOwner(listed, listed, name)
        const genesis = record.genesisMembers.length > 0 ? listed.with(record.genesisMembers, FIRST_EPOCH) : undefined
        if (genesis?.digest === digest) return new LogOwner(genesis, listed, name)
      }
    }
    return new LogOwner(listed, listed, name)
  }

  constructor(genesis: Roster, listed: Roster, name: string) {
    this.genesis = genesis
    this.#listed = listed
    this.#name = name
    this.#settings = settingsDigest(listed.settings)
  }

  markIn({ epoch }: Roster): Mark {
    if (epoch.number === 0) return { roster: this.genesis.digest, owner: this.genesis.names.indexOf(this.#name) }
    return { roster: this.#settings, owner: 0, author: this.#listed.members.find(({ name }) => name === this.#name) }
  }

  /**
   * Returns whether the record was written with this process's key, and not with an earlier one of its member.
   * @throws TuttiError if it belongs to another member or group
   */
  recognize({ roster, owner, author }: Mark): boolean {
    if (roster !== (author === undefined ? this.genesis.digest : this.#settings))
      throw foreign('a Byzantine group with other members, keys or settings')
    const name = author?.name ?? this.genesis.names[owner]
    if (name !== this.#name) throw foreign(`the member ${name}`)
    if (author === undefined) return this.genesis.keeps(this.#listed, name)
    return this.#listed.members.some(member => isSameMember(member, author))
  }
}

export const foreign = (owner: string): TuttiError =>
  optionError(`the log belongs to ${owner}: restore those options, or use another log.dir`)
