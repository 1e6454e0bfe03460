// The only two packets that a group without a secret sends to other hosts: proto/wire.md, "Knocks and refusals".
import { encodeControl } from './control-codec.js'
import { groupTagFor, nameCheckFor, withNameCheck } from './group-name.js'
import { groupTagOf, NO_RANK, readU16, writeU16, writeU32 } from './header.js'
import { CONTROL_BYTES_MAX } from './limits.js'
import { Surveyor } from './survey.js'

/** Tells a knock from the survey of an observer, whose nonce is random. */
export const KNOCK_NONCE = 0x6b6e6f63
const REFUSAL_MAGIC = 0x7468
const REFUSAL_BYTES = 8

/** Asks whether the group runs on an interface. It is a survey, because members of every kind answer that at once. */
export function knockOf(group: string): Uint8Array {
  const survey = withNameCheck(new Surveyor(() => KNOCK_NONCE).request(), nameCheckFor(group))
  const frame = { groupTag: groupTagFor(group), viewTag: 0, rank: NO_RANK, packetBytes: CONTROL_BYTES_MAX }
  return encodeControl(survey, frame)[0]
}

/** Says that the group runs here, and stays on this host. */
export function refusalOf(group: string): Uint8Array {
  const refusal = new Uint8Array(REFUSAL_BYTES)
  writeU16(refusal, 0, REFUSAL_MAGIC)
  writeU32(refusal, 4, groupTagFor(group))
  return refusal
}

export const isRefusal = (datagram: Uint8Array): boolean =>
  datagram.length === REFUSAL_BYTES && readU16(datagram, 0) === REFUSAL_MAGIC

export const isRefusalOf = (group: string, datagram: Uint8Array): boolean =>
  isRefusal(datagram) && groupTagOf(datagram, 0) === (groupTagFor(group) | 0)
