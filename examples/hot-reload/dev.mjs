/**
 * A dev server that loads app.mjs again after each edit, as SvelteKit and Astro do.
 *
 *     npm install vite
 *     node dev.mjs
 *     curl localhost:3000
 */
import { createServer } from 'node:http'
import { fileURLToPath } from 'node:url'
import { createServer as createVite } from 'vite'

const root = fileURLToPath(new URL('.', import.meta.url))
const vite = await createVite({ root, appType: 'custom', server: { middlewareMode: true, ws: false } })

const server = createServer(async (request, response) => {
  try {
    const app = await vite.ssrLoadModule('/app.mjs')
    await app.handle(request, response)
  } catch (error) {
    response.writeHead(500, { 'content-type': 'text/plain' }).end(`${error.stack}\n`)
  }
})
server.listen(Number(process.env.PORT ?? 3000), '127.0.0.1', () => console.log(`on port ${server.address().port}`))
