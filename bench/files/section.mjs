import { measure, SETTINGS } from './measure.mjs'
import { PROGRAMS } from './programs.mjs'

/** The section of `npm run bench:docs` for one rate of loss. */
export const sectionFor = lossPercent => ({
  roundSeconds: 35,
  settings: { ...SETTINGS, megabytes: 100, lossPercent },
  smoke: { megabytes: 2 },
  columns: {
    seconds: 'whole command, s',
    linkPercent: 'transfer, % of the link',
    receiverCpuSeconds: "a receiver's CPU time, s",
    senderMB: 'sender, MB',
    receiverMB: 'largest receiver, MB',
  },
  method: ({ megabytes, receivers }) =>
    `${megabytes} MB to ${receivers} receivers,
    ${lossPercent === 0 ? 'without loss' : `each of which loses ${lossPercent} % of the packets once the data flows`}. uftp is told the link's rate.`,
  round: settings => measure(Object.keys(PROGRAMS), settings),
})
