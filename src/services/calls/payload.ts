import type { ChannelId } from '../../wire/channel-id.js'
import { tutti } from '../../wire/generated/control.js'

export const CALLS_CHANNEL = 'tutti:calls'

export const { Status: AnswerStatus } = tutti.CallPayload.Answer
export type AnswerStatus = tutti.CallPayload.Answer.Status
export type RequestPayload = tutti.CallPayload.Request
export type AnswerPayload = tutti.CallPayload.Answer

/** A decoded payload has all fields, with their defaults. */
interface Payload {
  readonly handlers?: tutti.CallPayload.Handlers | null
  readonly census?: object | null
  readonly request?: RequestPayload | null
  readonly answer?: AnswerPayload | null
}

/** The most bytes of an answer besides its data. */
export const ANSWER_OVERHEAD_BYTES = 23

export const encode = (payload: Parameters<typeof tutti.CallPayload.encode>[0]): Uint8Array =>
  tutti.CallPayload.encode(payload).finish()

/** Malformed bytes give a payload of no kind. */
export function decode(bytes: Uint8Array): Payload {
  try {
    return tutti.CallPayload.decode(bytes) as Payload
  } catch {
    return {}
  }
}

/** A list of channels as a payload has it. The group itself needs no check. */
export const listsOf = (ids: readonly ChannelId[]): { tags: number[]; checks: number[] } => ({
  tags: ids.map(({ tag }) => tag),
  checks: ids.some(({ check }) => check !== 0) ? ids.map(({ check }) => check) : [],
})

export const idsOf = (tags: readonly number[], checks: readonly number[]): ChannelId[] =>
  tags.map((tag, i) => ({ tag, check: checks[i] ?? 0 }))

export const channelOf = ({ channel: tag, check }: RequestPayload): ChannelId => ({ tag, check })

/** protobuf.js gives an absent field of bytes as an empty array. */
export const bufferOf = (data: Uint8Array): Buffer => (Buffer.isBuffer(data) ? data : Buffer.from(data))
