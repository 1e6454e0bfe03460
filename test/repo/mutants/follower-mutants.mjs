const tests = [
  'test/engine/followers.test.ts',
  'test/protocol/scenarios/followers.test.ts',
  'test/sim/large-group-seeds.test.ts',
]

export const followerMutants = [
  {
    name: 'followers: passes on the report of one member as that of its section',
    file: 'src/view/sections/section-head.ts',
    find: 'minimum.received.raise(place, received)',
    replace: 'for (let each = 0; each <= this.#last - this.#first; each++) minimum.received.raise(each, received)',
    tests,
  },
  {
    name: 'followers: lends a whole lease, however little is left of its own',
    file: 'src/membership/leases/leadership.ts',
    find: 'Math.min(this.leaseEndMs(nowMs) - nowMs, LEASE_MS)',
    replace: 'LEASE_MS',
    tests: ['test/membership/leader.test.ts'],
  },
  {
    name: 'followers: lends a lease after it has promised a ballot',
    file: 'src/membership/view-watch.ts',
    find: 'const mayLend = !this.#agreement.isClosing && ',
    replace: 'const mayLend = ',
    tests,
  },
  {
    name: 'followers: counts a borrowed lease from its arrival',
    file: 'src/membership/leases/borrowed-lease.ts',
    find: 'stamp! + ms!',
    replace: 'nowMs + ms!',
    tests,
  },
  {
    name: 'followers: starts over as a follower without a quorum',
    file: 'src/membership/quorum/quorum-loss.ts',
    find: '!isEnrolled(view, self)',
    replace: '!view.members[self].voter',
    tests,
  },
  {
    name: 'followers: blames a section for its slow member',
    file: 'src/view/sections/overdue-reports.ts',
    find: 'return exact?.received === received.of(rank) && exact.consumed === consumed.of(rank)',
    replace: 'return true',
    tests: ['test/group/slow-readers.test.ts'],
  },
  {
    name: 'followers: never bypasses a head',
    file: 'src/view/sections/overdue-reports.ts',
    find: 'if (waitedMs < DIRECT_MS) return',
    replace: 'return',
    tests,
  },
  {
    name: 'followers: does not probe members that fail to promise',
    file: 'src/membership/agreement/view-agreement.ts',
    find: 'if (isOverdue) for (const rank of waiting) this.#effects.overdue(rank, nowMs)',
    replace: '',
    tests,
  },
  {
    name: 'followers: leaves the votes on one host',
    file: 'src/membership/quorum/voters.ts',
    find: 'if (votesAt(best()) + 1 < votesAt(crowded))',
    replace: 'if (false)',
    tests,
  },
  {
    name: 'followers: takes a stream that a promise leaves out as complete',
    file: 'src/membership/agreement/held-packets.ts',
    find: 'received[rank] !== streams.stableOf(rank)',
    replace: 'false',
    tests,
  },
]
