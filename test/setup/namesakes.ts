import type { Channel, JoinOptions } from 'tutti'

/** Two names of channels that have the same tag. */
export const [HERE, THERE] = ['room:18999', 'room:29002']

/** The options of one of the members a to d of a simulated Byzantine group. */
export const BYZANTINE = (key: string): JoinOptions => ({
  byzantine: { key, members: { a: 'a', b: 'b', c: 'c', d: 'd' } },
})

/** The texts of the messages that a channel gets from now on, whether they are sent to all or told. */
export function textsOn(channel: Channel): string[] {
  const texts: string[] = []
  channel.on('message', message => texts.push(message.text())).on('told', message => texts.push(message.text()))
  return texts
}
