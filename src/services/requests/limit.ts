/** How many requests to one target can be open at once, by default. Each run of a listener has that many for itself. */
export const OPEN_REQUESTS_MAX = 256

/** Stands for one call of a listener or a handler, and for all the work that it starts. */
export type ListenerRun = object
