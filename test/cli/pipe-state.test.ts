// @module-tag slow

import { afterAll, expect, test } from 'vitest'
import { killAll, type Line, ownGroup, PipeProcess } from './pipe-process.js'

afterAll(killAll)

/** A program whose state is the list of the messages it has read. It answers requests for its state. */
function program(name: string, group: readonly string[]): PipeProcess {
  return new PipeProcess(name, [...group, '--order', 'total', '--state'])
}

/** The state after the events of a member, from its last `restore` on. */
function stateAfter(events: readonly Line[]): string[] {
  let state: string[] = []
  for (const { event, data } of events) {
    if (event === 'restore') state = JSON.parse(data)
    if (event === 'message') state.push(data)
  }
  return state
}

/** Answers all requests for the state, until the test ends. */
async function answer(member: PipeProcess): Promise<void> {
  for (let answered = 0; ; answered++) {
    await member.until(() => member.of('snapshot').length > answered)
    const { request, n } = member.of('snapshot')[answered]
    const data = JSON.stringify(stateAfter(member.events.slice(0, n)))
    member.command({ op: 'snapshot', request, after: n, data })
  }
}

test.concurrent('a program gives its state to a joiner, which receives it before the first view', async () => {
  const group = ownGroup()
  const a = program('a', group)
  answer(a).catch(() => {})
  await a.first('view')
  for (let i = 0; i < 10; i++) a.send(`early ${i}`, String(i))
  await a.until(() => a.of('message').length === 10)
  const b = program('b', group)
  answer(b).catch(() => {})
  await b.first('view')
  a.send('late', 'late')
  await b.until(() => b.of('message').length === 1)
  const kinds = b.events.map(({ event }) => event).filter(event => event !== 'leader')
  expect(kinds).toEqual(['ready', 'restore', 'view', 'message'])
  expect(b.of('restore')[0]).toMatchObject({ from: 'a', index: 10 })
  await a.until(() => a.of('message').length === 11)
  expect(stateAfter(b.events)).toEqual(stateAfter(a.events))
  a.kill('SIGKILL')
  const c = program('a', group)
  await c.first('view')
  expect(stateAfter(c.events)).toEqual(stateAfter(b.events))
})

test.concurrent('wrong answers are refused, and the request remains open', async () => {
  const group = ownGroup()
  const a = program('a', group)
  await a.first('view')
  a.send('one', '1')
  const { n } = await a.first('message')
  const b = program('b', group)
  const { request } = await a.first('snapshot')
  a.command({ op: 'snapshot', request: request + 1, data: '[]' })
  a.command({ op: 'snapshot', request, after: n - 1, data: '[]' })
  await a.until(() => a.of('error').length === 2)
  expect(a.of('error').map(({ code }) => code)).toEqual(['ERR_TUTTI_COMMAND', 'ERR_TUTTI_COMMAND'])
  a.command({ op: 'snapshot', request, data: '["one"]' })
  await b.first('view')
  expect(stateAfter(b.events)).toEqual(['one'])
})
