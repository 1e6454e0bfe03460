import type { FormName } from './forms.js'
import type { Site } from './site.js'

/** What a form does in the scenario of a row. */
export type Cell =
  | { readonly is: 'held' }
  /** A call rejects with that code, and its message names the alternative. */
  | { readonly is: 'refused'; readonly code: string; readonly alternative: string }
  /** The promise is not kept, and a process prints that warning. */
  | { readonly is: 'reported'; readonly code: string }

export const refused = (alternative: string, code = 'ERR_TUTTI_UNSUPPORTED'): Cell => ({
  is: 'refused',
  code,
  alternative,
})
export const reported = (code: string): Cell => ({ is: 'reported', code })

export interface Row {
  /** In Markdown, as the manual's table has it. */
  readonly promise: string
  /** The feature that a form refuses. The table names it where the promise itself does not make that obvious. */
  readonly needs?: string
  /** It is about faults between hosts, so even the default form runs on several. */
  readonly spansHosts?: true
  /** It holds in all other forms. */
  readonly except?: Partial<Record<FormName, Cell>>
  /** Returns whether the promise was kept. What every form must do, the scenario asserts itself. */
  play(site: Site): Promise<boolean>
}

export const cellOf = ({ except }: Row, form: FormName): Cell => except?.[form] ?? { is: 'held' }
