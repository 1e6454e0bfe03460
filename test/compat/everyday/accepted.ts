/** The costs of everyday programs that are more than a quarter above those of the best release, and why. */

export interface Accepted {
  readonly program: string
  readonly count: string
  /** The highest value that is accepted. */
  readonly most: number
  readonly reason: string
}

export const ACCEPTED: readonly Accepted[] = [
  {
    program: 'games',
    count: 'bytesSent',
    most: 550_000,
    reason:
      'A restarted server fetches each state machine from a member that has it. That keeps the copies equal if `apply` has changed',
  },
  {
    program: 'restart of two servers',
    count: 'bytesSent',
    most: 66_000,
    reason:
      'The count depends on the timing of the restart. Other seeds give 48 to 64 kB in the best release, and 52 to 63 kB now',
  },
  {
    program: 'restart of two servers',
    count: 'datagrams',
    most: 310,
    reason:
      'Whenever the servers change, they tell each other how far back their histories reach. So a reader can wait for an absent one',
  },
  {
    program: 'daily maps',
    count: 'checkpoints',
    most: 6,
    reason:
      'Closing maps brings the next checkpoint forward. A later checkpoint would have to rebuild the closed maps, and by then other states may have taken their memory',
  },
  {
    program: 'sessions',
    count: 'decodedValues',
    most: 900,
    reason: 'Each read returns a copy of its own, so that a program that edits it does not change later reads',
  },
  {
    program: 'price lists',
    count: 'decodedValues',
    most: 60,
    reason: 'Each read returns a copy of its own. A program that often reads a large value is pointed to `peek`',
  },
]
