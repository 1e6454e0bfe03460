import { isUtf8 } from 'node:buffer'
import type { RemovalSummary, RemovedMessage } from 'tutti/log'
import { unpackState } from '../services/msgpack/index.js'
import { REPLICAS_CHANNEL, TO_ALL } from '../services/replica/messages.js'
import { isRequest, unpackRequest } from '../services/replica/writes/request.js'
import { channelTag } from '../wire/channel-tags.js'
import { thousands, wrapped } from './columns.js'
import { toJson, valueText } from './values.js'

type Content =
  | { readonly state: string; readonly change: unknown; readonly id?: string }
  | { readonly state: string; readonly dropped: true }
  | { readonly channel?: string; readonly text: string }
  | { readonly channel?: string; readonly base64: string }

/** Describes a file of removed messages, and what can be done with it. */
export function removalLines({ file, content }: RemovalSummary, dir: string): string[] {
  if (content === undefined) return wrapped(`${file} had removed messages, and is damaged.`)
  const { first, last, listedFrom, isWhole, removedAtMs } = content
  const when = new Date(removedAtMs).toISOString().replace(/\.\d+/, '')
  const earlier = isWhole ? 'are part of its checkpoint' : 'did not fit'
  const sentences = [
    `Messages ${thousands(first)} to ${thousands(last)} were removed at ${when}, because the group did not have them.`,
    `They are kept in ${file}.`,
    listedFrom > first && `Those up to ${thousands(listedFrom - 1)} ${earlier}.`,
    isWhole && `\`tutti restore ${dir}/${file} OUT\` begins a group that has them.`,
  ]
  return wrapped(sentences.filter(Boolean).join(' '))
}

/** Formats a removed message. Returns undefined for one that only tells members where the states are. */
export function removedLine(message: RemovedMessage, isJson: boolean): string | undefined {
  const { file, index, from } = message
  const content = contentOf(message)
  if (content === undefined) return undefined
  return isJson ? toJson({ file, index, from, ...content }) : `${index} ${valueText(from)} ${valueText(content)}`
}

function changeIn(bytes: Uint8Array): { change: unknown; id?: string } {
  if (!isRequest(bytes)) return { change: unpackState(bytes) }
  const { change, id } = unpackRequest(bytes)
  return { change, id: unpackState(id) }
}

function contentOf({ channel, data }: RemovedMessage): Content | undefined {
  const message = channel === channelTag(REPLICAS_CHANNEL) ? TO_ALL.read(data) : null
  if (message?.[0] === 'drop') return { state: message[1], dropped: true }
  if (message !== null && message[0] !== 'change') return undefined
  try {
    if (message !== null) return { state: message[1], ...changeIn(message[2]) }
  } catch {
    // The members have skipped this change too. Print its bytes instead.
  }
  const bytes = Buffer.from(data)
  const tag = channel === 0 ? {} : { channel: `0x${channel.toString(16).padStart(8, '0')}` }
  return isUtf8(bytes) ? { ...tag, text: bytes.toString() } : { ...tag, base64: bytes.toString('base64') }
}
