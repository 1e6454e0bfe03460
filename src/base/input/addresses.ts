import { isIPv4 } from 'node:net'
import { attempt } from '../errors.js'
import { warnOfAmbiguity } from './warnings.js'

const PADDED = /^\d{1,3}(\.\d{1,3}){3}$/
/** What the system's resolver may take for an IPv4 address: up to four numbers, each decimal, octal or hexadecimal. */
const NUMERIC = /^(\d+|0x[\da-f]+)(\.(\d+|0x[\da-f]+)){0,3}$/i

/**
 * Reads an IP address, a host name or the name of an interface. An IPv4 address that is padded with zeros is read as
 * decimal, although the resolver would read `010` as 8. Warns whenever the text could mean another address.
 *
 * @param what  the option or flag, for messages
 */
export function readAddress(what: string, given: string): string {
  const text = given.trim()
  if (!NUMERIC.test(text) || isIPv4(text)) return text
  // `URL` reads these forms as the resolver does.
  const resolved = attempt(() => new URL(`http://${text}`).hostname)
  const decimal = text.split('.').map(Number).join('.')
  if (PADDED.test(text) && isIPv4(decimal)) {
    if (resolved !== undefined && resolved !== decimal) {
      const fact = `${text} in ${what} is read as ${decimal}, but other programs read it as octal, ${resolved}`
      warnOfAmbiguity('address', text, `${fact}: remove the leading zeros`)
    }
    return decimal
  }
  // `--listen 0` is a common way to write 0.0.0.0.
  if (resolved !== undefined && text !== '0') {
    const fact = `${text} in ${what} is a short, octal or hexadecimal form of ${resolved}`
    warnOfAmbiguity('address', text, `${fact}: write the address as four decimal numbers`)
  }
  return text
}
