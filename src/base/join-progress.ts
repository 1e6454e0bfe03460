/** How far a call of `join` has come. The status page shows it, and has nothing but the promise to find it by. */
export interface JoinProgress {
  readonly group: string
  /** The last reason that was reported for the wait. */
  waiting?: { readonly members: readonly string[]; readonly remedy: string }
}

/** By the promise that `join` has returned. */
export const JOINS: WeakMap<Promise<unknown>, JoinProgress> = new WeakMap()
