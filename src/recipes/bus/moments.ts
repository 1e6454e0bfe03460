let last = 0

/** Returns a rising number. Unlike a clock, it orders the calls of one turn, and costs next to nothing. */
export const nextMoment = (): number => ++last
