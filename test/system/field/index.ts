import { addresses } from './addresses.js'
import { cables } from './cables.js'
import { containers } from './containers.js'
import { firewalls } from './firewalls.js'
import { links } from './links.js'
import { mtus } from './mtus.js'
import { names } from './names.js'
import { partitions } from './partitions.js'
import { peers } from './peers.js'
import { probes } from './probes.js'
import { processes } from './processes.js'
import { relays } from './relays.js'
import { restarts } from './restarts.js'
import type { Scenario } from './scenario.js'
import { secrets } from './secrets.js'
import { slowHosts } from './slow-hosts.js'

export const scenarios: readonly Scenario[] = [
  ...addresses,
  ...cables,
  ...links,
  ...mtus,
  ...firewalls,
  ...peers,
  ...relays,
  ...probes,
  ...partitions,
  ...restarts,
  ...slowHosts,
  ...containers,
  ...processes,
  ...names,
  ...secrets,
]
