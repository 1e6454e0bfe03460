// `--client`, for the commands that create their group if they find none. Such a group has no logs, so it would refuse
// the servers that start later.

import { Option } from 'commander'
import { type JoinOptions, TuttiError } from 'tutti'
import { joinOptionsOf, type MemberFlags } from './member-options.js'

export interface ClientFlags extends MemberFlags {
  readonly client?: boolean
}

export const clientOption = (): Option =>
  new Option('--client', 'never vote and never create the group: wait for its servers')

/** Converts the options for `join`, as `joinOptionsOf` does. */
export function joinOptionsWithClient(flags: ClientFlags & { readonly log?: string }): JoinOptions {
  const { client = false, confirm, log, servers } = flags
  if (confirm === 'majority' && !client && (log === undefined || servers === undefined))
    throw new TuttiError(
      'ERR_TUTTI_OPTION',
      '--confirm majority is for a server with --log and --servers: if this member is not a server, pass --client',
    )
  return { ...joinOptionsOf(flags), voter: !client }
}
