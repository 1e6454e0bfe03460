import { expect, onTestFinished, test } from 'vitest'
import { StatusServer } from '../../src/cli/status-server.js'

test('the probes of a server ignore a query, which Kubernetes users add by habit', async () => {
  const server = await StatusServer.listen({ host: '127.0.0.1', port: 0 })
  onTestFinished(() => server.close())
  server.show(new Promise(() => {}))
  const statusOf = async (path: string) => (await fetch(server.url + path)).status
  expect(await Promise.all(['livez', 'livez?verbose', 'healthz?verbose'].map(statusOf))).toEqual([200, 200, 503])
})
