import { expect, test } from 'vitest'
import { TuttiError } from '../../../src/base/errors.js'
import { SimCluster } from '../../../src/sim/cluster/cluster.js'
import { isSlowLeave } from '../../../src/sim/cluster/faults.js'

test.each([true, false])('leave may time out only during congestion; the seed is congested: %s', congested => {
  const cluster = new SimCluster(1, { congested }, { group: 'app', hosts: ['a', 'b'], run: () => ({}) })
  const timeout = new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', 'The others did not agree.')
  expect(isSlowLeave(timeout, cluster)).toBe(false)
  cluster.congest()
  expect(isSlowLeave(timeout, cluster)).toBe(congested)
  expect(isSlowLeave(new TuttiError('ERR_TUTTI_LOG', 'A record is damaged.'), cluster)).toBe(false)
  cluster.heal()
  expect(isSlowLeave(timeout, cluster)).toBe(false)
})
