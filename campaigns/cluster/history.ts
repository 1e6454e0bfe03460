/** What an application does or sees. Each workload has its own types. */
export interface Observation {
  readonly type: string
}

/** What the processes of every workload record. The checkers ignore notes, which are for people. */
export type ProcessObservation =
  | { type: 'stop'; how: string }
  | { type: 'pause'; ms: number; how?: 'pause' | 'suspend' }
  | { type: 'error'; code?: string; message: string }
  | { type: 'note'; text: string }

/** The line of an observation in the timeline, such as `grant name: lock, token: 7`. */
export function describe({ type, ...fields }: Observation): string {
  const textOf = (value: unknown): string => (typeof value === 'object' ? JSON.stringify(value) : String(value))
  if (type === 'note') return Object.values(fields).join(' ')
  const stated = Object.entries(fields).filter(([, value]) => value !== undefined)
  return `${type} ${stated.map(([name, value]) => `${name}: ${textOf(value)}`).join(', ')}`.trimEnd()
}

/** An observation in a history. `process` is the name of a host and the number of its start, such as `b#2`. */
export type Recorded<All extends Observation, Type extends All['type'] = All['type']> = Readonly<
  All & { type: Type; atMs: number; process: string }
>

/** The observations of all processes of a run, in the order of simulated time. */
export class WorkloadHistory<All extends Observation> {
  readonly entries: readonly Recorded<All>[]
  /** The entries by type, and by type and process. */
  readonly #byType = new Map<string, Recorded<All>[]>()

  constructor(entries: readonly Recorded<All>[]) {
    this.entries = entries
    for (const entry of entries)
      for (const key of [entry.type, `${entry.type} ${entry.process}`]) {
        if (!this.#byType.has(key)) this.#byType.set(key, [])
        this.#byType.get(key)!.push(entry)
      }
  }

  /** The entries of one type, of one process or of all. */
  all<Type extends All['type']>(type: Type, process?: string): readonly Recorded<All, Type>[] {
    return (this.#byType.get(process === undefined ? type : `${type} ${process}`) ?? []) as Recorded<All, Type>[]
  }

  /** When the process stopped, or Infinity if it did not. */
  stopMs(process: string): number {
    return this.#byType.get(`stop ${process}`)?.[0].atMs ?? Infinity
  }
}
