import { hash32 } from '../../../wire/checksum.js'

/** The group tag in the packets of a Byzantine group. It differs from that of an ordinary group with the same name. */
export const byzantineTagOf = (group: string): number => hash32(Buffer.from(`tutti:byzantine ${group}`)) | 0
