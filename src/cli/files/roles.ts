import type { Group, Member } from 'tutti'

/** What `tutti send` and `tutti receive` know of each other, apart from the files. */

/** The metadata of the members of `tutti send`, which do not count as receivers. */
export const SENDER = { tutti: 'send' }
export const isSender = ({ meta }: Member): boolean => meta?.tutti === SENDER.tutti

/** The metadata of the members of `tutti receive`. Other programs lack it, and do not answer offers. */
export const RECEIVER = { tutti: 'receive' }
export const answersOffers = ({ meta }: Member): boolean => meta?.tutti === RECEIVER.tutti

/** The default of `--timeout`. */
export const TIMEOUT_SECONDS = 30

/** Timeouts count ticks. They do not run while this process stalls, so they do not blame the others for that. */
export const TICK_MS = 100

const CHANNEL = 'tutti receive'
const OFFERS_CHANNEL = 'tutti send'

/**
 * Lets senders tell this process, when it returns from an exclusion, from a new one with the same name.
 * @param incarnations  those of this process so far, to which the group's are added
 */
export function answerWithIncarnations(group: Group, incarnations: string[]): void {
  incarnations.push(group.self.incarnation)
  group.on('rejoining', incarnation => incarnations.push(incarnation))
  group.channel(CHANNEL).on('request', request => request.reply(incarnations.join()))
}

/** The incarnations that the member's process has had. None unless it runs `tutti receive`. */
export const incarnationsOf = (group: Group, member: Member): Promise<string[]> =>
  group
    .channel(CHANNEL)
    .ask(member, '')
    .then(
      reply => reply.text().split(','),
      () => [],
    )

/** Tells the senders not to wait for this receiver. No view follows the last voter's leave, so none would say that. */
export function sayGoodbye(group: Group): void {
  // A sender that misses it waits until its timeout.
  for (const sender of group.view.members.filter(isSender))
    group
      .channel(CHANNEL)
      .tell(sender, '')
      .catch(() => {})
}

/** Tells the sender whether this receiver needs the bytes of a stream. */
export async function answerOffer(group: Group, sender: Member, offer: number, isNeeded: boolean): Promise<void> {
  await group.channel(OFFERS_CHANNEL).tell(sender, `${offer} ${isNeeded ? 'send' : 'skip'}`)
}

export function onAnswer(group: Group, listener: (receiver: Member, offer: number, isNeeded: boolean) => void): void {
  group.channel(OFFERS_CHANNEL).on('told', message => {
    const [offer, answer] = message.text().split(' ')
    listener(message.from, Number(offer), answer !== 'skip')
  })
}

export function onGoodbye(group: Group, listener: (receiver: Member) => void): void {
  group.channel(CHANNEL).on('told', ({ from }) => listener(from))
}
