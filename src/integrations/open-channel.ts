import { emitWarning } from 'node:process'
import type { Channel, Group } from 'tutti'

/**
 * Opens a channel of a group that may still be joining.
 * @param listen  adds the listeners before the channel receives anything
 * @returns the channel. If `join` fails, the promise rejects with its error, and the process prints a warning.
 */
export function openChannel(
  group: Group | Promise<Group>,
  name: string,
  listen: (channel: Channel) => void,
): Promise<Channel> {
  const open = (joined: Group): Channel => {
    const channel = joined.channel(name)
    listen(channel)
    return channel
  }
  const channel = 'then' in group ? group.then(open) : Promise.resolve(open(group))
  channel.catch(emitWarning)
  return channel
}

/** Closes the channel, even if the group is still joining. */
export function closeChannel(channel: Promise<Channel>): void {
  channel.then(
    opened => opened.close(),
    () => {},
  )
}
