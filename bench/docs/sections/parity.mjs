import { tmpdir } from 'node:os'
import { whyNoShapedLinks } from '../../../build/bench/harness/namespaces/availability.js'
import { tutti } from '../../../build/bench/links/real/contenders.js'
import { measureContender, realScenarios } from '../../../build/bench/links/real/runner.js'
import { LINK_SCENARIOS } from '../../../build/bench/links/scenarios.js'
import { Norm } from '../../peers/norm.mjs'
import { aptLine } from '../../peers/packages.mjs'

const PARITY_SEGMENTS = 16

export default {
  roundSeconds: 60,
  settings: { seconds: 5, warmUpSeconds: 20 },
  smoke: { seconds: 0.5, warmUpSeconds: 0.5 },
  columns: { goodput: 'goodput, %', wire: 'bytes on the wire per byte' },
  method: ({ seconds, warmUpSeconds }) => `Payload at the slowest receiver over ${seconds} s, after a warm-up of
    ${warmUpSeconds} s. NORM may send ${PARITY_SEGMENTS} Reed-Solomon segments for each block of 64, on request.`,
  async *round({ seconds, warmUpSeconds }) {
    const obstacle = whyNoShapedLinks()
    if (obstacle !== undefined) throw new Error(obstacle)
    const norm = new Norm()
    if (!norm.isInstalled) throw new Error(`packages are missing: ${aptLine(norm.packages)}`)
    norm.prepare(tmpdir())
    const [links] = realScenarios([LINK_SCENARIOS.find(({ name }) => name === 'eleven-loss5/8M')], seconds)
    const scenario = { ...links, warmUpMs: 1_000 * warmUpSeconds }
    const contenders = { tutti, [`NORM ${norm.version()}`]: (_, lan) => norm.contender(scenario, lan, PARITY_SEGMENTS) }
    for (const [name, contender] of Object.entries(contenders)) {
      const { goodput, wireBytesPerByte } = await measureContender(scenario, contender)
      yield [name, { goodput: 100 * goodput, wire: wireBytesPerByte }]
    }
  },
}
