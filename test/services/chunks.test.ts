import { expect, test } from 'vitest'
import { TuttiError } from '../../src/errors.js'
import { type ChunkSource, sendChunks } from '../../src/services/chunks.js'

async function transcript(source: ChunkSource, failure?: Error): Promise<unknown[]> {
  const steps: string[] = []
  const result = await sendChunks(source, {
    payloadBytesMax: 5,
    encode: chunk => Buffer.from(`>${chunk}`),
    end: Buffer.from('end'),
    nextTurn: async () => void steps.push('turn'),
    send: async message => {
      steps.push(`${message}`)
      if (failure !== undefined) throw failure
    },
  }).catch(error => error)
  return [...steps, result]
}

test('chunks fit the limit, and the event loop runs after each part', async () => {
  expect(await transcript(['abcd', '', 'e'])).toEqual(['>abc', '>d', 'turn', 'turn', '>e', 'turn', 'end', true])
})

test('a failed stream has no end marker, and only a departure is no error', async () => {
  const overflow = new TuttiError('ERR_TUTTI_OVERFLOW', 'full')
  expect(await transcript('abcd', overflow)).toEqual(['>abc', overflow])
  expect(await transcript('abcd', new TuttiError('ERR_TUTTI_NOT_MEMBER', 'gone'))).toEqual(['>abc', false])
  expect(await transcript(['a', 7 as never])).toEqual(['>a', 'turn', expect.any(TypeError)])
})
