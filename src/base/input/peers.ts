// Reads lists of peers as people keep them in code, variables and files.
import { isIPv6 } from 'node:net'
import { types } from 'node:util'
import { attempt, optionError } from '../errors.js'
import type { Endpoint } from '../types.js'
import { readAddress } from './addresses.js'
import { asNumber } from './quantities.js'
import { decoded, entriesIn, show } from './text.js'

const COMMENT = /#.*/g
/** An IPv6 address in brackets begins differently. */
const JSON_ARRAY = /^\[\s*["'{\]]/
const PORT_MAX = 65_535
const FORMS = "'host', 'host:port' or '[address]:port'"

/** Whether `readPeers` can read a value of this type. */
export const isPeerList = (value: unknown): boolean =>
  typeof value === 'string' || Array.isArray(value) || types.isUint8Array(value)

/**
 * The endpoints that a text, the bytes of a text file, or an array name. A text may be a JSON array, and may have
 * comments that begin with `#`.
 *
 * @param secrets  those of the group, which must not reach the name server
 * @throws TuttiError that names the wrong entry by its position, because the entry may hold a password or a secret
 */
export function readPeers(list: unknown, defaultPort: number, secrets: readonly string[] = []): Endpoint[] {
  return entriesOf(list, secrets).map((entry, i) => {
    const what = `entry ${i + 1} of peers`
    const { address, port } = typeof entry === 'string' ? split(what, entry, defaultPort) : fieldsOf(what, entry)
    if (looksGenerated(address))
      throw optionError(
        `${what} looks like a secret, which belongs in the option secret. If it is a host, add its domain or use its address`,
      )
    return { address: readAddress('peers', address), port: portOf(what, port) }
  })
}

function entriesOf(list: unknown, secrets: readonly string[]): unknown[] {
  if (Array.isArray(list)) return list.flatMap(each => entriesOf(each, secrets))
  if (types.isUint8Array(list)) return entriesOf(decoded(list), secrets)
  const whole = typeof list === 'string' ? list : (list as Partial<Endpoint> | null | undefined)?.address
  if (typeof whole === 'string' && secrets.some(secret => whole.includes(secret)))
    throw optionError("peers contains the group's secret: list only the hosts of the members")
  if (typeof list !== 'string') return [list]
  const text = list.replace(COMMENT, '').trim()
  if (!JSON_ARRAY.test(text)) return entriesIn(text)
  const array = attempt(() => JSON.parse(text))
  if (array !== undefined) return entriesOf(array, secrets)
  throw optionError('peers begins like a JSON array, but is not valid JSON: write ["host", "host:port"]')
}

interface Entry {
  readonly address: string
  readonly port: unknown
}

function fieldsOf(what: string, entry: unknown): Entry {
  if (typeof entry !== 'object' || entry === null) throw optionError(`${what} must be ${FORMS}, not ${show(entry)}`)
  const { address, port } = entry as Partial<Endpoint>
  if (typeof address === 'string' && isHost(address.trim())) return { address: address.trim(), port }
  throw optionError(`the address of ${what} must be a host name or an IP address`)
}

function split(what: string, entry: string, defaultPort: number): Entry {
  if (isIPv6(entry)) {
    // '::1:7475' is a valid address too.
    if (!/[^:]:\d{4}$/.test(entry) || !entry.includes('::')) return { address: entry, port: defaultPort }
    throw optionError(`${show(entry)} in peers may or may not end with a port: write '[address]' or '[address]:port'`)
  }
  const [, bracketed, address = bracketed, port = defaultPort] =
    /^(?:\[([^\]]+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? []
  if (address !== undefined && isHost(address)) return { address, port }
  const hint = /:\/\/|@/.test(entry) ? ', without a scheme, a user or a password' : ''
  throw optionError(`${what} must be ${FORMS}${hint}`)
}

function portOf(what: string, given: unknown): number {
  const port = asNumber(given)
  if (typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= PORT_MAX) return port
  throw optionError(`the port of ${what} must be a whole number from 1 to ${PORT_MAX}`)
}

/** A number alone is a stray port, which the resolver would read as an IPv4 address. */
const isHost = (text: string): boolean => isIPv6(text) || /^(?!\d+$)[\p{L}\p{M}\p{N}_.-]+$/u.test(text)

/** Long hex, or Base64 as `tutti key --secret` prints it. The long names of pods and machines are in lower case. */
const looksGenerated = (host: string): boolean =>
  /^[\da-f]{32,}$/i.test(host) || (/^[\w-]{32,}$/.test(host) && /[a-z]/.test(host) && /[A-Z]/.test(host))
