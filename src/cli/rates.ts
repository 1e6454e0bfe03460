import { InvalidArgumentError } from 'commander'
import { asRate, rateAdvice } from '../base/input/quantities.js'

/** Parses the value of a flag that is a rate, and returns it in bytes per second. */
export function bytesPerSecond(text: string): number {
  const rate = asRate(text)
  if (typeof rate !== 'number') throw new InvalidArgumentError(rateAdvice(text))
  return rate
}

/** A rate in bytes per second, with at most three digits: `950 B`, `12.5 MB`. */
export function rateText(bytes: number): string {
  const units = ['B', 'kB', 'MB', 'GB']
  const rounded = Number(Math.round(bytes).toPrecision(3))
  const power = Math.min(units.length - 1, Math.floor(Math.log10(Math.max(1, rounded)) / 3))
  return `${rounded / 1_000 ** power} ${units[power]}`
}
