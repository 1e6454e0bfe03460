/** The log of one process in the model of a restart: its records, and their meaning after a crash. */

/** Each life of a process has a number of its own. Its remainder is the number of the process. */
export const PROCESSES_MAX = 8
export const processOf = (life: number) => life % PROCESSES_MAX

export interface View {
  readonly id: number
  /** The ballot that decided the last founder. All views since then share it. */
  readonly era: number
  /** Lives, the most senior one first. */
  readonly members: readonly number[]
  readonly voters: readonly number[]
  /** The founder's view from which live decisions led to this one. A founder's view is its own root. */
  readonly root: View
  /** The view that this one follows, if its voters decided it live. */
  readonly after: View | null
  /** The views whose quorums had to agree to this one, if it is a founder's. */
  readonly over: readonly View[]
  /** All messages before this view. A founder's view has them once the founder enters it. */
  base: readonly number[]
  /** The messages of this view, in their order. */
  readonly sequence: number[]
  /** By life: the number of messages of this view that it holds in memory. */
  readonly held: Map<number, number>
  /** The view that the voters decided live. */
  next: View | null
  /** The position of this view in the order in which views were first entered. */
  born: number
}

export interface Vote {
  readonly ballot: number
  readonly view: View
}

export type Entry =
  | { readonly type: 'view'; readonly view: View; readonly life: number; readonly index: number }
  | { readonly type: 'message'; readonly index: number; readonly id: number }
  | { readonly type: 'promise'; readonly ballot: number; readonly life: number }
  | ({ readonly type: 'vote' } & Vote)

export interface PersistentState {
  readonly view: View | null
  readonly lives: ReadonlySet<number>
  readonly history: readonly number[]
  /** The votes since the last view. */
  readonly votes: readonly Vote[]
  readonly promised: number
}

export function standingOf(disk: readonly Entry[]): PersistentState {
  let view: View | null = null
  let votes: Vote[] = []
  let promised = 0
  const lives = new Set<number>()
  const history: number[] = []
  for (const entry of disk) {
    if (entry.type === 'message') {
      history.length = entry.index
      history.push(entry.id)
    } else if (entry.type === 'view') {
      history.length = entry.index
      view = entry.view
      promised = Math.max(promised, view.era)
      votes = []
      lives.add(entry.life)
    } else if (entry.type === 'vote') {
      promised = Math.max(promised, entry.view.era)
      votes.push(entry)
    } else {
      promised = Math.max(promised, entry.ballot)
      lives.add(entry.life)
    }
  }
  return { view, lives, history, votes, promised }
}

/** Positive if `a` is newer than `b`. */
export const compareViews = (a: View, b: View) => a.era - b.era || a.id - b.id

/** A majority of the voters, or exactly half of them with the most senior one. */
export function isQuorum({ voters }: View, has: (life: number) => boolean): boolean {
  const twice = 2 * voters.filter(has).length
  return twice > voters.length || (twice === voters.length && has(voters[0]))
}
