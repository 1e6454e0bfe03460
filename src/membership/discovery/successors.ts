import type { Member } from '../../types.js'
import { hash32 } from '../../wire/checksum.js'
import { keyOf } from '../../wire/endpoints.js'

const utf8 = new TextEncoder()

/** Hashes of a member's name and endpoint. A process that shares one of them is the member's restarted successor. */
export const marksOf = ({ name, endpoint }: Member): number[] =>
  [name, keyOf(endpoint)].map(text => hash32(utf8.encode(text)) >>> 0)

/** Whether one of the processes with these marks succeeds `member`. */
export const hasSuccessor = (member: Member, marks: readonly number[]): boolean =>
  marksOf(member).some(mark => marks.includes(mark))
