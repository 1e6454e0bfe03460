import { whyNoBroker } from '../../build/bench/feed/brokers.js'
import { findProgram } from '../../build/bench/harness/programs.js'
import { forkPlayer } from '../../build/bench/links/real/player.js'
import { LineProcess } from './line-process.mjs'

const MEMBER = new URL('./nats-member.mjs', import.meta.url)

/** A `Contender` of bench/links/real. The server takes the host of the last member. */
export function nats({ members, senders, messageBytes }, lan) {
  const obstacle = whyNoBroker('NATS')
  if (obstacle !== undefined) throw new Error(obstacle)
  const last = members - 1
  const servers = lan.address(last)
  // It ends with its host.
  new LineProcess([...lan.launcher(last), findProgram('nats-server'), '--addr', servers])
  return Array.from({ length: last }, (_, rank) =>
    forkPlayer(MEMBER, { servers, isPublisher: rank < senders, messageBytes }, lan.launcher(rank)),
  )
}
