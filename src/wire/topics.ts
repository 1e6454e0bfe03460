// A message of a bus is `[topic, value]` in MessagePack (proto/payloads.md). Readers and the log find its topic without
// decoding it.

/** MessagePack's codes for an array of two, and for strings whose length is in the code or in the next byte. */
export const PAIR = 0x92
const FIXSTR = 0xa0
export const STR_8 = 0xd9

/** The name of the state with a bus's retained values is this prefix and the name of the bus. */
export const TOPICS_PREFIX = 'topics '

/** The offset in a pair at which its topic ends. Returns the pair's `length` if the topic is no such string. */
export function topicEnd(bytes: Uint8Array, start: number, length: number): number {
  const code = bytes[start + 1]
  if (code >= FIXSTR && code < FIXSTR + 32) return 2 + code - FIXSTR
  return code === STR_8 ? 3 + bytes[start + 2] : length
}

/** False if none of these messages of the replicas changes a retained value. */
export const mayRetain = (messages: Uint8Array): boolean =>
  Buffer.from(messages.buffer, messages.byteOffset, messages.length).includes(TOPICS_PREFIX)
