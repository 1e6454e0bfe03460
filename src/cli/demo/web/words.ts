// This file also runs in the browser.
import type { LaneState, Mark, PacketMark } from '../../../sim/diagram/marks.js'

const STATES: Readonly<Record<LaneState, string>> = {
  joining: 'asks to join the group',
  running: 'runs',
  holding: 'locks its part, and waits for the outcome',
  blocked: 'is blocked',
  down: 'crashes',
}

/** What a packet says, by its label. */
const MEANINGS = new Map([
  ['tail probe', 'this is my last sequence number'],
  ['suspect', 'a member has stopped answering'],
  ['prepare', 'stop sending, and tell me which messages you have'],
  ['promise', 'I have these messages, and will ignore older ballots'],
  ['fill', 'these messages belong to the current view; fetch any that you lack'],
  ['filled', 'I have all messages of the current view'],
  ['accept', 'I propose the next view'],
  ['decide', 'a majority has accepted the view'],
  ['precommit', 'all participants are ready'],
])

/** Returns a sentence about a mark, or undefined if the mark is not an event. */
export function describe(mark: Mark): string | undefined {
  switch (mark.kind) {
    case 'packet':
      return describePacket(mark)
    case 'delivery': {
      const heldMs = Math.round(mark.atMs - mark.arrivedMs)
      const held = heldMs > 0 ? `, which arrived ${heldMs} ms ago` : ''
      return `${mark.lane} ${mark.isReplay ? 'replays' : 'delivers'} message ${mark.label}${held}`
    }
    case 'suppression':
      return `${mark.lane} hears another member’s NACK, and suppresses its own`
    case 'view':
      return `${mark.lane} installs view ${mark.id} with ${count(mark.members.length, 'member')}: ${mark.cause}`
    case 'state':
      return mark.state === 'running' ? undefined : `${mark.lane} ${STATES[mark.state]}`
    case 'note':
      return `${mark.lane}: ${mark.label}`
    case 'split':
      return mark.above === null ? 'The network heals' : `The network splits above ${mark.above}`
    case 'knowledge':
      return mark.cause && `${mark.lane} receives ${nameOf(mark.cause)} from ${mark.cause.lane}`
    case 'score':
      return undefined
  }
}

const nameOf = ({ type, label }: Pick<PacketMark, 'type' | 'label'>): string =>
  type === 'data' ? `message ${label}` : `“${label}”`

function describePacket(mark: PacketMark): string {
  const { lane, label, legs } = mark
  const what = MEANINGS.has(label) ? `${nameOf(mark)} (${MEANINGS.get(label)})` : nameOf(mark)
  const to = legs.length === 1 ? legs[0].to : count(legs.length, 'member')
  const sentence = `${lane} sends ${what} to ${to}`
  const losers = legs.filter(({ isLost }) => isLost).map(leg => leg.to)
  if (losers.length === 0) return sentence
  if (losers.length === legs.length) return `${sentence}, but it is lost`
  return `${sentence}; it does not reach ${losers.length > 3 ? `${losers.length} of them` : losers.join(', ')}`
}

const count = (n: number, noun: string): string => `${n} ${noun}${n === 1 ? '' : 's'}`

export const duration = (ms: number): string => (ms < 1_000 ? `${Math.round(ms)} ms` : `${(ms / 1_000).toFixed(2)} s`)
