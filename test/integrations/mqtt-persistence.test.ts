// @module-tag slow

import { createRequire } from 'node:module'
import type { Group } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { leaveAll, localMembers } from './local-members.js'
import { Context } from './node-test.js'

/** The published tests for every store of aedes. */
const abstractTests = createRequire(import.meta.url)('aedes-persistence/abstract.js')

/** The tests that assume a single process, with the assertion at which each must fail. */
const EXCEPTIONS = new Map([
  // It imitates a crash by renaming a running broker, and expects the will under the old name at once. In a cluster, a
  // broker without a heartbeat may just have started. So tutti withholds a will while its member is in the group.
  ['stream all will message for unknown brokers', 'must return only one packet'],
])

let group: Group
let stores = 0
beforeAll(async () => {
  group = (await localMembers(1))[0]
})
afterAll(leaveAll)

abstractTests({
  testAsync: true,
  persistence: () => new MQEmitterTutti(group, { name: `store ${++stores}` }).persistence,
  test: (name: string, run: (context: Context) => Promise<void>) =>
    test(EXCEPTIONS.has(name) ? `does not apply: ${name}` : name, async () => {
      const context = new Context()
      if (EXCEPTIONS.has(name)) return expect(run(context)).rejects.toThrow(EXCEPTIONS.get(name))
      await run(context)
      context.end()
    }),
})
