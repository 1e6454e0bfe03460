import { EventEmitter } from 'node:events'
import { expect, test } from 'vitest'
import { Operator } from '../../src/cli/operator/operator.js'

test('an operator refuses to act while a member does not report its standing', async () => {
  const reports = [
    { name: 'a', version: '0.10.0', endpoint: { address: '10.0.0.1', port: 1 }, standing: { hasQuorum: false } },
    { name: 'b', version: '0.2.0', endpoint: { address: '10.0.0.2', port: 1 }, standing: null },
  ]
  const observer = Object.assign(new EventEmitter(), {
    survey() {
      for (const report of reports) observer.emit('report', report)
    },
  })
  const operator = new Operator(observer as never, { now: () => 0, sleep: async () => {} })
  await expect(operator.find()).rejects.toMatchObject({
    code: 'ERR_TUTTI_VERSION',
    message: 'b runs tutti 0.2.0, which is too old: stop or upgrade it',
  })
})
