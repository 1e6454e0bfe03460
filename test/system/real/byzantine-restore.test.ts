// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { writeKeyPairs } from '../../../src/cli/key-files.js'
import { killAll, ownGroup, PipeProcess, runTutti } from '../../cli/pipe-process.js'
import { temporaryDirectory, until } from '../../compat/loopback.js'

afterEach(killAll)

test('killed processes continue with new keys from one of their logs', { timeout: 180_000 }, async () => {
  const dir = temporaryDirectory()
  const network = ownGroup()
  const size = ['--checkpoint-bytes', '65536']
  const start = (keys: string, name: string) => {
    const flags = ['--key', `${keys}/${name}.key`, '--members', keys, '--log', `${keys}-${name}`, '--state', ...size]
    const app = { pipe: new PipeProcess(name, [...network, ...flags]), texts: [] as string[] }
    app.pipe.on('event', ({ event, data, request, n }) => {
      if (event === 'restore') app.texts = JSON.parse(data)
      else if (event === 'message') app.texts.push(data)
      else if (event === 'snapshot')
        app.pipe.command({ op: 'snapshot', request, after: n, data: JSON.stringify(app.texts) })
    })
    return app
  }
  const [before, after] = [`${dir}/old`, `${dir}/new`]
  writeKeyPairs(before, [...'abcd'])
  writeKeyPairs(after, [...'wxyz'])
  const old = [...'abcd'].map(name => start(before, name))
  await Promise.all(old.map(({ pipe }) => pipe.first('view')))
  for (let i = 1; i <= 12; i++) {
    old[0].pipe.send(`message ${i}`)
    await until(() => old.every(({ texts }) => texts.length === i))
  }
  const refused = await runTutti(['backup', ...network, `${dir}/file`])
  expect(refused.stderr).toContain('stop one member')
  killAll()
  await Promise.all(old.map(({ pipe }) => pipe.ended))
  const saved = await runTutti(['backup', '--log', `${before}-d`, `${dir}/file`, '--members', before, ...size])
  expect(saved).toMatchObject({ code: 0, stdout: expect.stringContaining('up to message 12') })
  const restore = (name: string) =>
    runTutti([
      'restore',
      `${dir}/file`,
      `${after}-${name}`,
      '--name',
      name,
      '--members',
      after,
      '--old-members',
      before,
    ])
  expect(await Promise.all([...'wxy'].map(restore))).toMatchObject(Array(3).fill({ code: 0, stderr: '' }))
  const apps = [...'wxyz'].map(name => start(after, name))
  await apps[3].pipe.first('view')
  apps[3].pipe.send('restored')
  await until(() => apps.every(({ texts }) => texts.includes('restored')))
  for (const { texts } of apps) expect(texts).toEqual([...old[3].texts, 'restored'])
})
