import { isIPv4 } from 'node:net'
import { attempt, optionError } from '../errors.js'

const PADDED = /^\d{1,3}(\.\d{1,3}){3}$/
/** What the system's resolver may take for an IPv4 address: up to four numbers, each decimal, octal or hexadecimal. */
const NUMERIC = /^(\d+|0x[\da-f]+)(\.(\d+|0x[\da-f]+)){0,3}$/i

/**
 * Reads an IP address, a host name or the name of an interface. An IPv4 address may be padded with zeros.
 *
 * @param what  the option or flag, for messages
 * @throws TuttiError if the text could mean more than one IPv4 address
 */
export function readAddress(what: string, given: string): string {
  const text = given.trim()
  if (!NUMERIC.test(text) || isIPv4(text)) return text
  // `URL` reads these forms as the resolver does.
  const resolved = attempt(() => new URL(`http://${text}`).hostname)
  const decimal = text.split('.').map(Number).join('.')
  if (PADDED.test(text) && isIPv4(decimal)) {
    if (resolved === undefined || resolved === decimal) return decimal
    const problem = `${text} in ${what} may mean ${decimal}, but other programs read it as octal, ${resolved}`
    throw optionError(`${problem}: remove the leading zeros`)
  }
  // `--listen 0` and `127.1` are common abbreviations.
  if (resolved === undefined || text === '0') return text
  if (text === '127.1') return resolved
  const problem = `${text} in ${what} is incomplete, or a short, octal or hexadecimal form of ${resolved}`
  throw optionError(`${problem}: write the address as four decimal numbers`)
}
