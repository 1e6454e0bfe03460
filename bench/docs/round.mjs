// The process of one round of a section. It sends its rows to measure.mjs.
const [url, settings] = process.argv.slice(2)
const { default: section } = await import(url)
const rows = []
for await (const row of section.round(JSON.parse(settings))) rows.push(row)
process.send(rows, () => process.exit())
