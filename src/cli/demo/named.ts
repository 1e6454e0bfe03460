import type { Command } from 'commander'
import { byzantineDemo } from './byzantine.js'
import { commitDemo } from './commit.js'
import { voteDemo } from './vote.js'

/** The subcommands of `tutti demo`. */
export const NAMED_DEMOS: readonly (() => Command)[] = [commitDemo, voteDemo, byzantineDemo]
