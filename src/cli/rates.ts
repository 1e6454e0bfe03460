import { InvalidArgumentError } from 'commander'

const RATE = /^(?<number>\d+(?:\.\d+)?) ?(?<prefix>[kmg]i?)?(?<unit>bytes?|bits?|b)?(?:\/s|ps)?$/i
const PREFIXES = 'kmg'

/** What a prefix such as `k` or `Mi` stands for. */
export const factorOf = (prefix: string): number =>
  (prefix.length === 2 ? 1_024 : 1_000) ** (1 + PREFIXES.indexOf(prefix[0].toLowerCase()))

/** Parses a rate such as `5000000`, `5 MB/s`, `40Mbit` or `512KiB`, and returns it in bytes per second. */
export function bytesPerSecond(text: string): number {
  const trimmed = text.trim()
  const match = RATE.exec(trimmed)?.groups
  if (match === undefined) throw new InvalidArgumentError('It must be a rate such as 5000000, 5MB, 40Mbit or 512KiB.')
  const { number, prefix, unit } = match
  // `Mbps` means bits to everybody, but `5M`, `5mb` and `5Mb/s` are ambiguous.
  const isBits = /^bit/i.test(unit ?? '') || trimmed.endsWith('bps')
  if (!isBits && (unit === 'b' || (unit === undefined && prefix !== undefined))) {
    const upper = prefix === undefined ? '' : prefix[0].toUpperCase() + prefix.slice(1).toLowerCase()
    throw new InvalidArgumentError(`Write ${number}${upper}B for bytes, or ${number}${upper}bit for bits.`)
  }
  return Math.round((Number(number) * (prefix === undefined ? 1 : factorOf(prefix))) / (isBits ? 8 : 1))
}

/** A rate in bytes per second, with at most three digits: `950 B`, `12.5 MB`. */
export function rateText(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB']
  const rounded = Number(Math.round(bytes).toPrecision(3))
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, rounded)) / 3))
  return `${rounded / 1_000 ** power} ${units[power]}`
}
