/** The members of the demos. */
export const NAMES: readonly string[] = [
  ...['violin', 'viola', 'cello', 'flute', 'oboe', 'clarinet', 'bassoon', 'horn'],
  ...['trumpet', 'trombone', 'tuba', 'timpani', 'harp', 'celesta', 'piano', 'piccolo'],
]
