import { expect, test } from 'vitest'
import { bytesPerSecond, rateText } from '../../src/cli/rates.js'

test.each([
  ['5000000', 5_000_000],
  ['5MB', 5_000_000],
  ['5 MB/s', 5_000_000],
  [' 5MBps ', 5_000_000],
  ['1.5GB', 1_500_000_000],
  ['800kB', 800_000],
  ['800KB/s', 800_000],
  ['512KiB', 524_288],
  ['2 MiB/s', 2_097_152],
  ['20000 bytes/s', 20_000],
  ['40Mbit', 5_000_000],
  ['40mbit', 5_000_000],
  ['40 Mbit/s', 5_000_000],
  ['40Mbps', 5_000_000],
  ['40mbps', 5_000_000],
  ['1Gbit', 125_000_000],
])('%j is %i bytes a second', (text, bytes) => {
  expect(bytesPerSecond(text)).toBe(bytes)
})

test.each(['', 'fast', '-5MB', '5,5MB', '5 MB/min', '5XB', 'MB', '0x10', '5MB 5MB'])('%j is no rate', text => {
  expect(() => bytesPerSecond(text)).toThrow('It must be a rate such as 5000000, 5MB, 40Mbit or 512KiB.')
})

test.each(['5M', '5m', '5mb', '5Mb/s'])('%j could be bits or bytes', text => {
  expect(() => bytesPerSecond(text)).toThrow('Write 5MB for bytes, or 5Mbit for bits.')
})

test.each([
  [0, '0 B'],
  [950, '950 B'],
  [12_345, '12.3 kB'],
  [999_700, '1 MB'],
  [11_840_000, '11.8 MB'],
  [1_250_000_000, '1.25 GB'],
])('%i bytes are shown as %s', (bytes, text) => {
  expect(rateText(bytes)).toBe(text)
})
