import { createRequire } from 'node:module'
import { expect, test } from 'vitest'

const require = createRequire(import.meta.url)

test('every package supports the oldest Node.js that tutti does, so that `npm ci` prints no warning', () => {
  const { minVersion, satisfies } = require('semver')
  const oldest = minVersion(require('../../../package.json').engines.node)
  const packages = Object.entries(require('../../../package-lock.json').packages)
  const unsupported = packages.filter(
    ([, { engines, optional }]) => !optional && !satisfies(oldest, engines?.node ?? '*'),
  )
  expect(unsupported.map(([path]) => path)).toEqual([])
})
