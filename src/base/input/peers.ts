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

/** Whether `readPeers` can read a value of this type. */
export const isPeerList = (value: unknown): boolean =>
  typeof value === 'string' || Array.isArray(value) || types.isUint8Array(value)

/**
 * The endpoints that a text, the bytes of a text file, or an array name. A text may be a JSON array, and may have
 * comments that begin with `#`.
 *
 * @throws TuttiError that quotes the wrong entry
 */
export function readPeers(list: unknown, defaultPort: number): Endpoint[] {
  if (Array.isArray(list)) return list.flatMap(each => readPeers(each, defaultPort))
  if (types.isUint8Array(list)) return readPeers(decoded(list), defaultPort)
  if (typeof list === 'object' && list !== null) return [checkEndpoint(list)]
  if (typeof list !== 'string') throw wrongEntry(list)
  const text = list.replace(COMMENT, '').trim()
  if (!JSON_ARRAY.test(text)) return entriesIn(text).map(entry => endpointOf(entry, defaultPort))
  const array = attempt(() => JSON.parse(text))
  if (array !== undefined) return readPeers(array, defaultPort)
  throw optionError('peers begins like a JSON array, but is not valid JSON: write ["host", "host:port"]')
}

function checkEndpoint({ address, port }: Partial<Endpoint>): Endpoint {
  if (typeof address !== 'string' || !isHost(address.trim()))
    throw optionError(`peers[].address must be a host name or an IP address, not ${show(address)}`)
  return { address: readAddress('peers', address), port: portOf('peers[].port', port) }
}

function endpointOf(entry: string, defaultPort: number): Endpoint {
  if (isIPv6(entry)) {
    // '::1:7475' is a valid address too.
    if (!/[^:]:\d{4}$/.test(entry) || !entry.includes('::')) return { address: entry, port: defaultPort }
    throw optionError(`${show(entry)} in peers may or may not end with a port: write '[address]' or '[address]:port'`)
  }
  const [, bracketed, address = bracketed, port = defaultPort] =
    /^(?:\[([^\]]+)\]|([^:]+))(?::(\d+))?$/.exec(entry) ?? []
  if (address === undefined || !isHost(address)) throw wrongEntry(entry)
  return { address: readAddress('peers', address), port: portOf('a port in peers', port) }
}

function portOf(what: string, given: unknown): number {
  const port = asNumber(given)
  if (typeof port === 'number' && Number.isInteger(port) && port >= 1 && port <= PORT_MAX) return port
  throw optionError(`${what} must be a whole number from 1 to ${PORT_MAX}, not ${show(port)}`)
}

/** A number alone is a stray port, which the resolver would read as an IPv4 address. */
const isHost = (text: string): boolean => isIPv6(text) || /^(?!\d+$)[\p{L}\p{M}\p{N}_.-]+$/u.test(text)

const wrongEntry = (entry: unknown): Error =>
  optionError(`each entry of peers must be 'host', 'host:port' or '[address]:port', not ${show(entry)}`)

/** Whether the value of `servers`, which is a count, is a list of hosts instead, as other clients take it. */
export const namesHosts = (value: unknown): boolean =>
  typeof value === 'string' ? /[a-z]|\d\.\d+\.|[:,]/i.test(value) : isPeerList(value)
