/** Converts bytes, as packets contain them, to the hexadecimal text of the public types, and back. */

export const toHex = (bytes: Uint8Array): string => bytes.toHex()

export const fromHex = (hex: string): Uint8Array => Uint8Array.fromHex(hex)

/**
 * 64 random bits as hexadecimal text.
 * @param random  returns 32 random bits as an unsigned integer
 */
export function randomId(random: () => number): string {
  const word = () => random().toString(16).padStart(8, '0')
  return word() + word()
}
