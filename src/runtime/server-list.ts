// The option `servers` as a list of names: wire/roster.ts.
import { isIPv6 } from 'node:net'
import { optionError } from '../base/errors.js'
import { entriesIn, show } from '../base/input/text.js'
import { listed } from '../base/prose.js'
import { NAME_BYTES_MAX, SERVERS_MAX } from '../wire/limits.js'
import { type ServerRoster, unionOf } from '../wire/roster.js'
import type { JoinOptions } from './join-options.js'

/** Whether a text in `servers` has names, and not a number that may be mistyped. */
export const hasNames = (text: string): boolean => !/^\s*[-+]?\d*\.?\d*\s*$/.test(text)

/** Other clients take the addresses of their servers in an option of the same name. */
const isEndpoint = (entry: string): boolean => entry.includes('://') || (/:\d+$/.test(entry) && !isIPv6(entry))

/**
 * The names in the option `servers`. Undefined if it is no list.
 * @throws TuttiError if the list is invalid
 */
export function rosterIn(servers: unknown): ServerRoster | undefined {
  const names =
    typeof servers === 'string' && hasNames(servers) ? entriesIn(servers.replace(/^\s*\[|\]\s*$/g, '')) : servers
  if (!Array.isArray(names)) return undefined
  // An entry may hold a password, so no error quotes it.
  if (names.some(name => typeof name !== 'string' || isEndpoint(name)))
    throw optionError(
      "servers lists the names of members, such as ['a', 'b', 'c'], and no URLs or ports: " +
        'pass their hosts in the option peers (--peers)',
    )
  if (names.some(name => name === '' || name !== name.trim() || Buffer.byteLength(name) > NAME_BYTES_MAX))
    throw optionError(`each name in servers must have 1 to ${NAME_BYTES_MAX} bytes, and no space at its ends`)
  if (names.length < 1 || names.length > SERVERS_MAX)
    throw optionError(`servers must have 1 to ${SERVERS_MAX} names, not ${names.length}`)
  const repeated = names.find((name, i) => names.indexOf(name) < i)
  if (repeated !== undefined) throw optionError(`servers has the name ${show(repeated)} twice`)
  return unionOf([names])
}

/**
 * All replicas may have the same options. One that `servers` does not list is a client, and keeps no log.
 * @throws TuttiError if such a member cannot be a client
 */
export function asListed<Options extends JoinOptions>(options: Options, name: string): Options {
  const roster = options.voter === false || options.byzantine !== undefined ? undefined : rosterIn(options.servers)
  if (roster === undefined || roster.includes(name)) return options
  const problem = `servers lists ${listed(roster)}, but this member's name is ${name}`
  const remedy = 'Add the name to the list, or pass a listed one as `name` (--name)'
  if (options.witness) throw optionError(`${problem}, so it cannot serve or be a witness. ${remedy}`)
  if (options.log !== undefined && options.state !== undefined)
    throw optionError(`${problem}, so it is a client. In a group with logs, a client cannot have \`state\`: use a map`)
  return { ...options, voter: false, log: undefined }
}
