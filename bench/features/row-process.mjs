// Measures one row on one build. It answers each size with the row's figures, or with none if the row has failed.
import { registerHooks } from 'node:module'
import { pathToFileURL } from 'node:url'

const { dir, name, warmUpMs } = JSON.parse(process.argv[2])

// From the build's own folder, 'tutti' leads to that build.
const parentURL = pathToFileURL(`${dir}/package.json`).href
registerHooks({
  resolve: (specifier, context, next) =>
    next(specifier, /^tutti(\/|$)/.test(specifier) ? { ...context, parentURL } : context),
})
const { ROWS } = await import('./rows/index.mjs')
const { FeatureTestbed } = await import('./testbed.mjs')
const row = ROWS.find(each => each.name === name)

async function figuresAt(size) {
  const bed = new FeatureTestbed()
  try {
    const figures = await row.measure(bed, size)
    return typeof figures === 'number' ? { value: figures } : figures
  } catch (error) {
    console.error(`${name} has failed at ${size} in ${dir}:`, error)
    return {}
  } finally {
    await bed.stop()
  }
}

process.on('disconnect', () => process.exit())
for (const startMs = performance.now(); performance.now() - startMs < warmUpMs;) await figuresAt(row.sizes[0])
process.on('message', async size => process.send(await figuresAt(size)))
process.send('ready')
