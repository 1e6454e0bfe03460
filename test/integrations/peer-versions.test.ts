import mqemitter from 'mqemitter'
import lowestMqemitter from 'mqemitter-lowest'
import pg from 'pg'
import lowestPg from 'pg-lowest'
import { Adapter } from 'socket.io-adapter'
import { Adapter as LowestAdapter } from 'socket.io-adapter-lowest'
import { expect, test } from 'vitest'
import packageJson from '../../package.json' with { type: 'json' }

test.each(Object.entries(packageJson.peerDependencies))('the lowest version of %s %s is installed', (name, range) => {
  expect(packageJson.devDependencies).toMatchObject({ [`${name}-lowest`]: `npm:${name}@${range.slice(1)}` })
})

test('the project lowest-peers imports those versions, and no other project does', ({ task }) => {
  const areLowest = [mqemitter === lowestMqemitter, pg.Client === lowestPg.Client, Adapter === LowestAdapter]
  expect(areLowest).toEqual(Array(3).fill(task.file.projectName === 'lowest-peers'))
})
