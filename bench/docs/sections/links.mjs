import { tmpdir } from 'node:os'
import { COMPARED, compareOnLinks, prepareNorm, TCP_WARM_UP_MS } from '../../peers/shaped.mjs'

export default {
  roundSeconds: 93,
  settings: { seconds: 3 },
  smoke: { seconds: 0.5 },
  columns: { ...COMPARED, tcp: 'next to a TCP flow', tcpShare: 'goodput of that TCP flow' },
  method: ({ seconds }) => `Payload at the slowest receiver, in percent of the slowest link. Each run lasts ${seconds} s
    after a warm-up of 2 s, or ${TCP_WARM_UP_MS / 1_000} s for TCP.`,
  async *round({ seconds }) {
    const norm = prepareNorm(tmpdir())
    for await (const [name, program, figures] of compareOnLinks(Object.keys(COMPARED), seconds, norm)) {
      const percent = key => figures && 100 * figures[key]
      yield [program, { [name]: percent('goodput'), ...(name === 'tcp' && { tcpShare: percent('tcpShare') }) }]
    }
  },
}
