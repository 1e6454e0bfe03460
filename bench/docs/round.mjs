// The process that runs one round of a section, or all its warm rounds. It sends the rows of each round to measure.mjs.
const [url, argument] = process.argv.slice(2)
const { default: section } = await import(url)
const { settings, rounds } = JSON.parse(argument)

async function* singleRound() {
  const rows = []
  for await (const row of section.round(settings)) rows.push(row)
  yield rows
}

let done = 0
for await (const rows of section.warmRounds?.(settings, rounds) ?? singleRound()) {
  await new Promise(resolve => process.send(rows, resolve))
  if (++done === rounds) break
}
process.exit()
