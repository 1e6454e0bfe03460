import { ReplicatedMap } from 'tutti/map'
import { range, times } from './cost.mjs'

const LINE_BYTES = 64

export const OPEN_MAPS = { of: 'open maps', sizes: [30, 700, 7_000] }

/** An order whose JSON has about that many bytes. */
export const orderOf = bytes => ({
  customer: 'Zoë',
  lines: range(Math.floor(bytes / LINE_BYTES)).map(i => ({
    sku: `sku-${10_000 + i}`,
    quantity: i % 7,
    price: 4.25 + (i % 5),
    isGift: false,
  })),
})

/** Visits the numbers below `count` in an order that defeats the processor's caches. */
export const scattered = (i, count) => (i * 104_729) % count

export const fillMap = (map, keys) => times(keys, i => map.set(`key/${i}`, { stock: i }))

/** Puts that many megabytes into the map, and so into the log. */
export const fillMegabytes = (map, megabytes) => times(megabytes * 500, i => map.set(`key/${i}`, 'x'.repeat(2_000)))

export const openMaps = (group, count) => times(count, i => ReplicatedMap.open(group, `tenant ${i}`))
