// What Linux knows about its IPv6 addresses, and Node does not report. Other systems have an empty table.
import { readFileSync } from 'node:fs'
import { attempt } from '../../base/errors.js'

/** The result of duplicate address detection (RFC 4862, section 5.4). Only a usable address can be bound. */
export type AddressState = 'usable' | 'tentative' | 'duplicate'

export interface IPv6Entry {
  /** With all of its zeros. */
  readonly address: string
  /** The name and the index of the interface. */
  readonly name: string
  readonly index: number
  readonly state: AddressState
  /** It is temporary (RFC 8981) or deprecated, so the host is going to lose it. */
  readonly isTransient: boolean
}

const IFA_F_TEMPORARY = 0x01
const IFA_F_OPTIMISTIC = 0x04
const IFA_F_DADFAILED = 0x08
const IFA_F_DEPRECATED = 0x20
const IFA_F_TENTATIVE = 0x40

/** The tables of Linux write an address as 32 digits. */
const withColons = (digits: string): string => digits.replace(/.{4}(?!$)/g, '$&:')

/** Unlike Node's list, the table includes the interfaces that have no carrier. */
export function readIPv6Table(): IPv6Entry[] {
  const lines = attempt(() => readFileSync('/proc/net/if_inet6', 'utf8').match(/.+/g)) ?? []
  return lines.map(line => {
    const [digits, index, , , hexFlags, name] = line.split(/\s+/)
    const address = withColons(digits)
    const flags = Number.parseInt(hexFlags, 16)
    const isTransient = (flags & (IFA_F_TEMPORARY | IFA_F_DEPRECATED)) !== 0
    return { address, name, index: Number.parseInt(index, 16), state: stateFrom(flags), isTransient }
  })
}

function stateFrom(flags: number): AddressState {
  if (flags & IFA_F_DADFAILED) return 'duplicate'
  return flags & IFA_F_TENTATIVE && !(flags & IFA_F_OPTIMISTIC) ? 'tentative' : 'usable'
}
