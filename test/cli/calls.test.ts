// @module-tag slow

import { afterEach, expect, test } from 'vitest'
import { killAll, ownGroup, PipeProcess, runTutti } from './pipe-process.js'

afterEach(killAll)

test('a pipe asks and calls, and responds only if it has opted in', async () => {
  const group = [...ownGroup(), '--expect', '2']
  const [a, b] = [new PipeProcess('a', group), new PipeProcess('b', [...group, '--reply', '--answer'])]
  a.command({ op: 'ask', to: 'b', data: 'ping', id: 'early' })
  expect(await b.first('request')).toMatchObject({ request: 1, from: 'a', data: 'ping' })
  b.command({ op: 'reply', request: 1, data: { base64: '/w==' } })
  expect(await a.first('replied')).toMatchObject({ id: 'early', from: 'b', data: { base64: '/w==' } })
  b.command({ op: 'ask', to: 'a', data: '', id: 'deaf' })
  expect(await b.first('error')).toMatchObject({ id: 'deaf', code: 'ERR_TUTTI_NO_LISTENER' })

  await b.first('answering')
  a.command({ op: 'call', data: 'pear', electorateMin: 1, id: 'thrown' })
  b.command({ op: 'answer', request: (await b.first('call')).request, error: 'no pears' })
  a.command({ op: 'call', id: 'no data' })
  a.command({ op: 'call', data: '', answer: 'most', id: 'mode' })
  a.command({ op: 'answer', request: 1, data: '', id: 'unasked' })
  a.command({ op: 'ask', to: 'b', data: '', timeoutMs: 1, id: 'late' })
  await a.until(() => a.of('error').length === 5)
  expect(Object.fromEntries(a.of('error').map(({ id, code }) => [id, code]))).toEqual({
    thrown: 'ERR_TUTTI_ANSWER',
    'no data': 'ERR_TUTTI_COMMAND',
    mode: 'ERR_TUTTI_OPTION',
    unasked: 'ERR_TUTTI_COMMAND',
    late: 'ERR_TUTTI_ABORTED',
  })

  a.command({ op: 'call', data: 'apple', electorateMin: 1, id: 'last' })
  const left = a.leave()
  await b.until(() => b.of('call').length === 2)
  b.command({ op: 'answer', request: 2, data: '30' })
  expect(await left).toBe(0)
  expect(a.of('answered')).toMatchObject([{ id: 'last', data: '30', agreed: ['b'], disagreed: [], missing: [] }])
  expect(['call', 'request', 'answering'].flatMap(event => a.of(event))).toEqual([])
  expect(await b.leave()).toBe(0)
})

test('`demo vote` outvotes the wrong replica', async () => {
  const { code, stdout } = await runTutti(['demo', 'vote', '--json'])
  expect(JSON.parse(stdout)).toMatchObject({ held: true, masked: { value: '1.333820', outvoted: 'cello' } })
  expect(code).toBe(0)
})

test('`demo vote` prints the values of a failed vote, and why the view changed', async () => {
  const { stdout } = await runTutti(['demo', 'vote'])
  expect(stdout).toMatch(
    /view \d+: viola was excluded\n {2}violin +1\.333820\n {2}viola +no answer\n {2}cello +1\.333739\n {2}ERR_TUTTI_NO_MAJORITY/,
  )
  expect(stdout).toMatch(/view \d+: viola joined/)
})
