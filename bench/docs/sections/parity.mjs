import { tmpdir } from 'node:os'
import { measureShuffled } from '../../../build/bench/harness/shuffled.js'
import { tutti } from '../../../build/bench/links/real/contenders.js'
import { measureContender } from '../../../build/bench/links/real/runner.js'
import { prepareNorm, realScenario } from '../../peers/shaped.mjs'

const PARITY_SEGMENTS = 16

export default {
  roundSeconds: 60,
  settings: { seconds: 5, warmUpSeconds: 20 },
  smoke: { seconds: 0.5, warmUpSeconds: 0.5 },
  columns: { goodput: 'goodput, %', wire: 'bytes on the wire per byte' },
  method: ({ seconds, warmUpSeconds }) => `Payload at the slowest receiver over ${seconds} s, after a warm-up of
    ${warmUpSeconds} s. NORM may send ${PARITY_SEGMENTS} Reed-Solomon segments for each block of 64, on request.`,
  async *round({ seconds, warmUpSeconds }) {
    const norm = prepareNorm(tmpdir())
    const scenario = { ...realScenario('eleven-loss5', seconds), warmUpMs: 1_000 * warmUpSeconds }
    const contenders = { tutti, [`NORM ${norm.version()}`]: (_, lan) => norm.contender(scenario, lan, PARITY_SEGMENTS) }
    yield* await measureShuffled(Object.entries(contenders), async ([name, contender]) => {
      const { goodput, wireBytesPerByte } = await measureContender(scenario, contender)
      return [name, { goodput: 100 * goodput, wire: wireBytesPerByte }]
    })
  },
}
