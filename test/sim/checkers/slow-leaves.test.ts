import { expect, test } from 'vitest'
import { SimCluster } from '../../../campaigns/cluster/cluster.js'
import { isSlowLeave } from '../../../campaigns/cluster/faults.js'
import { TuttiError } from '../../../src/base/errors.js'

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
