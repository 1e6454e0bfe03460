/** Converts bytes, as packets contain them, to the hexadecimal text of the public types, and back. */

const HEX = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, '0'))

export function toHex(bytes: Uint8Array): string {
  // `join` makes one flat string. A view keeps one per member, and `+=` would leave a chain of pieces.
  const digits: string[] = new Array(bytes.length)
  for (let i = 0; i < bytes.length; i++) digits[i] = HEX[bytes[i]]
  return digits.join('')
}

export function fromHex(hex: string): Uint8Array {
  const bytes = new Uint8Array(hex.length / 2)
  for (let i = 0; i < bytes.length; i++) bytes[i] = Number.parseInt(hex.slice(2 * i, 2 * i + 2), 16)
  return bytes
}

/**
 * 64 random bits as hexadecimal text.
 * @param random  returns 32 random bits as an unsigned integer
 */
export function randomId(random: () => number): string {
  const word = () => random().toString(16).padStart(8, '0')
  return word() + word()
}
