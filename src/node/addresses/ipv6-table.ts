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
}

const IFA_F_OPTIMISTIC = 0x04
const IFA_F_DADFAILED = 0x08
const IFA_F_TENTATIVE = 0x40

/** Unlike Node's list, the table includes the interfaces that have no carrier. */
export function readIPv6Table(): IPv6Entry[] {
  const lines = attempt(() => readFileSync('/proc/net/if_inet6', 'utf8').match(/.+/g)) ?? []
  return lines.map(line => {
    const [digits, index, , , flags, name] = line.split(/\s+/)
    const address = digits.replace(/.{4}(?!$)/g, '$&:')
    return { address, name, index: Number.parseInt(index, 16), state: stateFrom(Number.parseInt(flags, 16)) }
  })
}

function stateFrom(flags: number): AddressState {
  if (flags & IFA_F_DADFAILED) return 'duplicate'
  return flags & IFA_F_TENTATIVE && !(flags & IFA_F_OPTIMISTIC) ? 'tentative' : 'usable'
}
