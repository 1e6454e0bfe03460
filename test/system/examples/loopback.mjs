/**
 * Preloaded into an example, so that a test runs the file as it is: `join` gets the loopback interface, the port and other options of the test, unless
 * the example passes its own. The file is also the loader that puts `tutti.mjs` in place of the package.
 */
import { registerHooks } from 'node:module'

const wrapper = new URL('tutti.mjs', import.meta.url).href

registerHooks({ resolve })

function resolve(specifier, context, next) {
  const isForExample = specifier === 'tutti' && context.parentURL !== wrapper
  return isForExample ? { url: wrapper, shortCircuit: true } : next(specifier, context)
}
