// With `servers` and no logs, every server keeps each map. Otherwise a committed write would end with the one process
// that has opened the map. A copy that the server's application does not have open is *unused*.
//
// A map ends when a server is the last to close it, so that short-lived maps do not fill the servers' memory:
//
// 1. The server sends the notice `release`.
// 2. If no other member uses the map at that place of the total order, the directory *gives up* all copies.
// 3. Each server deletes its copy when it delivers the notice.
//
// An application therefore gets an unused copy only once the directory knows of that use. A witness counts as a user,
// because it keeps maps until they are dropped.
//
// A map that no member uses also ends when it has no entries, because each one adds to every view change. Its most
// senior holder then sends the notice `empty`, which counts only if the map has had no change since.

import { isClientIn } from '../../../wire/clients.js'
import { hasFeature, KEPT_MAPS } from '../../../wire/features.js'
import { Topology } from '../../../wire/topology.js'
import type { AgreedView } from '../../../wire/view-codec.js'
import { MAP_PREFIX, type MapEntries } from '../../machines/map.js'
import type { Copy } from '../copy.js'

export const isMap = (name: string): boolean => name.startsWith(MAP_PREFIX)

export const isEmptyMap = ({ name, state }: Copy): boolean => isMap(name) && (state as MapEntries).size === 0

/** Whether the copies in the servers' memory are all that protects a committed write. */
export const reliesOnServers = ({ servers, logged }: AgreedView): boolean => servers !== undefined && !logged

export const keepsMaps = (view: AgreedView): boolean => reliesOnServers(view) && hasFeature(view, KEPT_MAPS)

/** Whether the member of that rank keeps every map. The standby does, and followers do not. */
export const isMapKeeper = (view: AgreedView, rank: number): boolean =>
  rank >= 0 && keepsMaps(view) && !isClientIn(view, view.members[rank]) && !new Topology(view).isFollower(rank)
