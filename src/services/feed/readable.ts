import type { IsReadable } from '../../base/archive.js'
import { MESSAGES_HEAD_BYTES, messagesHead } from '../../log/messages-record.js'
import { channelTag, isReservedTag } from '../../wire/channel-tags.js'
import { readU32 } from '../../wire/header.js'
import { mayRetain, TOPICS_PREFIX } from '../../wire/topics.js'
import { REPLICAS_CHANNEL, TO_ALL } from '../replica/messages.js'
import { LENGTH_BYTES } from './page.js'

const REPLICAS = channelTag(REPLICAS_CHANNEL)

/** A tailer can select the messages of the application's channels, and the changes of retained values. */
export const isSelectable: IsReadable = body => {
  const { channel, count } = messagesHead({ body })
  if (channel !== REPLICAS) return !isReservedTag(channel)
  if (!mayRetain(body)) return false
  for (let [left, at] = [count, MESSAGES_HEAD_BYTES]; left > 0; left--) {
    const start = at + LENGTH_BYTES
    at = start + readU32(body, at)
    const message = TO_ALL.read(body.subarray(start, at))
    if (message?.[0] === 'change' && message[1].startsWith(TOPICS_PREFIX)) return true
  }
  return false
}
