const HEADS = ['Operation', 'Size', 'Figure', 'Growth', 'Beside a peer']
const BASELINE_HEADS = ['Baseline', 'Growth', 'Ratio']
const WIDTHS = [45, 26, 10, 8, 20, 10, 8, 0]
/** The units of each kind of figure. Each one is 1,000 times the one before. */
const UNITS = { micros: ['µs', 'ms', 's'], bytes: ['B', 'kB', 'MB'] }

export const headLine = hasBaseline => line(hasBaseline ? [...HEADS, ...BASELINE_HEADS] : HEADS)

/** A line for each size. The growth is the figure divided by the figure of the smallest size. */
export function rowLines({ name, of = '', peer, figure = 'micros' }, cells) {
  const [first] = cells
  return cells.map((cell, i) => {
    const { size, ours, theirs } = cell
    const columnsOf = side => [
      quantity(cell[side].value, UNITS[figure]),
      i === 0 ? '' : ratio(cell[side].value, first[side].value),
    ]
    return line([
      i === 0 ? name : '',
      of && `${size.toLocaleString('en-US')} ${of}`,
      ...columnsOf('ours'),
      ours.peer === undefined ? '' : `${ratio(ours.value, ours.peer)} ${peer}`,
      ...(theirs === undefined ? [] : [...columnsOf('theirs'), ratio(ours.value, theirs.value)]),
    ])
  })
}

function quantity(value, [unit, ...larger]) {
  if (value === undefined) return 'failed'
  return value >= 1_000 && larger.length > 0 ? quantity(value / 1_000, larger) : `${digits(value, 3)} ${unit}`
}

const ratio = (value, base) => (Number.isFinite(value / base) ? `${digits(value / base, 2)}×` : '')
const digits = (value, count) => Number(value.toPrecision(count))
const line = texts => texts.reduce((all, text, i) => all + text.padEnd(WIDTHS[i]), '').trimEnd()
