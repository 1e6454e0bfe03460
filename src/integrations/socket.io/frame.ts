const FINAL_TEXT = 0x81
/** Engine.IO's packet type 'message', the character '4'. */
const MESSAGE = 0x34

/**
 * The WebSocket frame (RFC 6455, 5.2) of an encoded packet, which all its recipients share. Socket.IO's own frames have
 * two buffers, and so take two writes. Undefined for binary data, which Engine.IO frames itself.
 */
export function frameOf(parts: readonly unknown[]): [Buffer] | undefined {
  const [text] = parts
  if (parts.length !== 1 || typeof text !== 'string') return undefined
  const length = 1 + Buffer.byteLength(text)
  const headerBytes = length < 126 ? 2 : length < 65_536 ? 4 : 10
  const frame = Buffer.allocUnsafe(headerBytes + length)
  frame[0] = FINAL_TEXT
  if (headerBytes === 2) frame[1] = length
  else if (headerBytes === 4) {
    frame[1] = 126
    frame.writeUInt16BE(length, 2)
  } else {
    frame[1] = 127
    frame.writeBigUInt64BE(BigInt(length), 2)
  }
  frame[headerBytes] = MESSAGE
  frame.write(text, headerBytes + 1)
  return [frame]
}
