import type { Command } from 'commander'

/** The subcommands of `tutti demo`. */
export const NAMED_DEMOS: readonly (() => Command)[] = []
