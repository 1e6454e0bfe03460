import { program } from 'commander'

const rounded = value => value.toLocaleString('en-US', { maximumSignificantDigits: 3 })

/**
 * The body of a command that prints a line for each row of each round.
 * @param rounds  yields a list of `[label, figures]` for each round
 * @param columns  the heading for each key of the figures
 */
export async function printRounds(rounds, count, columns) {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.once(signal, () => process.exit(1))
  try {
    let done = 0
    for await (const rows of rounds) {
      for (const [label, figures] of rows) {
        const cells = Object.entries(columns).map(([key, heading]) => `${rounded(figures[key])} (${heading})`)
        console.log(`${label}: ${cells.join('; ')}`)
      }
      if (++done >= count) break
    }
  } catch (error) {
    program.error(error.message)
  }
}
