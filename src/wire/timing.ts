/**
 * The times on which members rely in each other. The previous release assumes the same values, so a longer interval or
 * a shorter wait needs a feature flag. test/wire/timing.test.ts states the relations between them.
 */

/** Interval of status messages. Information that is not urgent waits for the next one. */
export const STATUS_MS = 250

/** How long a lease lasts after the last sign that a quorum follows its holder. */
export const LEASE_MS = 1_000
/** The clocks of two hosts may differ in speed by this part. */
export const CLOCK_MARGIN = 0.1
/** How long the members of a new view wait for the lease of a former one that may still be alive. */
export const HANDOVER_MS = LEASE_MS * (1 + CLOCK_MARGIN)

/** Bounds on the random interval of beacons. */
export const BEACON_MS_MIN = 375
export const BEACON_MS_MAX = 625
/** The interval of beacons that answer a joiner or another lineage. */
export const HASTENED_BEACON_MS = 150
/** Bounds on the interval of requests to join, before a random factor between 0.5 and 1.5. */
export const JOIN_MS_MIN = 30
export const JOIN_MS_MAX = 400

/** How long a process that receives nothing looks for a group before it founds one. */
export const SEARCH_MS = 300
/** How long a survivor that could continue listens for a newer one. A link that has just come up brings a beacon. */
export const SURVIVOR_LISTEN_MS = 700
/** With seats: how long after the beacon of a group with a quorum a member begins no ballot for a restart. */
export const SEATS_DEFER_MS = 700
/** How long after a sign of its own lineage an excluded member enters no other one. */
export const OWN_LINEAGE_MS = 700
/** How long a request to join or a beacon shows that its sender is there. */
export const PRESENT_MS = 1_500
/** A process that a group has had no place for during this time never helps to found another group. */
export const SURPLUS_MS = 5_000
/** How long a rollout may run one more process than `servers` says, in a group without logs. */
export const SURGE_MS = 60_000
