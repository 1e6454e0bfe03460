import type { SlowSequencer } from './types.js'

/** What a warning and `tutti top` say about a slow sequencer. The problem is the rest of a sentence about it. */
export function adviceOn({ cause, ms }: SlowSequencer): { readonly problem: string; readonly remedy: string } {
  const restart = 'restart it, which hands its role to the next oldest member'
  return cause === 'stalls'
    ? {
        problem: `often stalls for about ${ms} ms, and every write waits for it`,
        remedy: `Find out what blocks its event loop or its host, or ${restart}`,
      }
    : {
        problem: `is far from the other voters, and its round trip of ${ms} ms delays every write`,
        remedy: `Check its link, or ${restart}`,
      }
}
