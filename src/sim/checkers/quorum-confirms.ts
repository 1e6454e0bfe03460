import { type Checker, safety } from './checker.js'
import { namesOf, shown } from './life.js'

/**
 * With `servers`, only a quorum confirms a safe send: at least half of the servers, and more than half once a firewall
 * has misled survivors, because the other half may have gone on.
 */
export const quorumConfirms: Checker = safety('quorum-confirms', ({ lives }, report) => {
  const stays = lives.flatMap(life => life.stays)
  const misled = new Set(stays.filter(({ before }) => before?.isMisled).map(({ lineage }) => lineage))
  for (const life of lives) {
    const { servers } = life.process
    if (servers === undefined) continue
    for (const { key, safe, sentView, packedIn } of life.sends) {
      if (!safe || sentView === undefined || packedIn === undefined || 2 * packedIn.members.length > servers) continue
      const { lineage, id, members } = packedIn
      const hadMajority = (): boolean =>
        stays.some(stay => stay.lineage === lineage && stay.id < id && 2 * stay.members.length > servers)
      if (2 * members.length < servers || (misled.has(lineage) && !hadMajority()))
        report(life, `had ${shown(key)} confirmed by ${namesOf(members)} alone, of ${servers} servers`)
    }
  }
})
