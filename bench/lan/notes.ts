import type { LanFigures } from './meter.js'

/** What members tell each other besides the load, as JSON. */
export type LanNote =
  /**
   * From the senior member, once all are there: their names, senders first. The incarnations keep out a later process
   * with the same name, which finds this note in the log.
   */
  | { readonly kind: 'start'; readonly names: readonly string[]; readonly incarnations: readonly string[] }
  /** To a process that joins afterwards. */
  | { readonly kind: 'late' }
  /** `bytes`: what its sender has sent to each member since its last ping. */
  | { readonly kind: 'ping'; readonly bytes: number; readonly to: string; readonly atMs: number }
  | { readonly kind: 'pong'; readonly atMs: number }
  /** Each second, so that all have a result however the run ends. */
  | { readonly kind: 'figures'; readonly figures: LanFigures }
  /** Follows a member's last message of the load. */
  | { readonly kind: 'end'; readonly sender: number; readonly sent: number }
  /** The member has had the `end` of all others. */
  | { readonly kind: 'checked'; readonly digest: number; readonly fault?: string }
