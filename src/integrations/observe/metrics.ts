import type { DiskFault, Group, MemberReport, RequestStats, Sending, SendLimit, Stats, UnreadStats } from 'tutti'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { warnOfFailure } from '../../recipes/reporter.js'
import { listenTo } from '../../recipes/shared-listeners.js'

/** What one scrape reads from a member. Both parts can be costly, because they list every reader that is behind. */
interface Sample {
  readonly group: Group
  readonly stats: Stats
  readonly report: MemberReport
}

export const sampleOf = (group: Group): Sample => ({ group, stats: group.stats(), report: group.internals.ownReport })

const sharedSamples = new Map<Group, Sample>()

/** A registry or a meter asks each metric by itself, but all of them in one go. So these calls share a sample. */
function sharedSampleOf(group: Group): Sample {
  if (sharedSamples.size === 0) queueMicrotask(() => sharedSamples.clear())
  return sharedSamples.getOrInsertComputed(group, () => sampleOf(group))
}

/** A metric that can be read from any group, with one value for each set of labels. */
export interface Metric {
  /** In the style of Prometheus; counters end with `_total`. */
  readonly name: string
  readonly help: string
  readonly type: 'counter' | 'gauge' | 'histogram'
  /** How `prom-client` combines the workers of a cluster. Default: 'sum'. */
  readonly aggregator?: Aggregator
  read(sample: Sample): readonly Value[]
}

type Aggregator = 'sum' | 'min' | 'max'

interface Value {
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
  /** In a histogram: the metric's name with one of the HISTOGRAM_SUFFIXES. */
  readonly metricName?: string
}

const HISTOGRAM_SUFFIXES = ['_bucket', '_sum', '_count']

type NumericStat = { [Key in keyof Stats]: Stats[Key] extends number ? Key : never }[keyof Stats]

/** The names of the counters, with their descriptions. `droppedPackets` is the sum of `dropped`. */
const COUNTERS: Record<Exclude<NumericStat, 'droppedPackets' | keyof Sending>, [string, string]> = {
  messagesIn: ['messages_delivered', 'Messages that this member has delivered, its own included'],
  messagesOut: ['messages_sent', 'Messages that this member has sent'],
  datagramsIn: ['datagrams_received', 'Datagrams that arrived'],
  datagramsOut: ['datagrams_sent', 'Datagrams that this member has sent'],
  packetsIn: ['packets_received', 'Packets that arrived; a datagram can have several'],
  packetsOut: ['packets_sent', 'Packets that this member has sent'],
  bytesOut: ['bytes_sent', 'Bytes of the packets with messages or repairs that this member has sent'],
  relayedBytes: ['bytes_relayed', 'Bytes that a client has sent through a server, or that a server has passed on'],
  nacksSent: ['nacks_sent', 'Requests for lost packets'],
  nacksSuppressed: ['nacks_suppressed', 'Requests that were not sent, because another member had sent one'],
  repairsSent: ['repairs_sent', 'Packets that this member has sent again'],
  repairsForOthers: ['repairs_for_others', 'Packets of other members among them'],
  duplicates: ['packets_duplicate', 'Packets that had arrived before'],
  tailsRecovered: [
    'tails_recovered',
    'Losses at the end of a burst that were found by a tail probe or a status message',
  ],
  fragmentsRepaired: ['messages_repaired', 'Messages of several packets, of which some had to be sent again'],
  windowClosings: ['window_closings', 'How often messages began to wait for a reader, the network or the cap'],
  blocks: ['blocks', "Number of 'blocked' events"],
  views: ['views', 'Views that this member has installed'],
  exclusions: ['exclusions', 'How often the group has excluded this member'],
  merges: ['merges', 'How often the group has merged with another one'],
  fills: ['fills', 'Ballots of this member in which a member had to fetch missing packets'],
  ballotsOutbid: ['ballots_outbid', 'Ballots that were given up for a higher one'],
  valuesReproposed: ['values_reproposed', 'Decisions of earlier ballots that this member has proposed again'],
  sequenceWraps: ['sequence_wraps', 'How often a sequence number has wrapped'],
  causalWaits: ['causal_waits', 'Causal packets that waited for another one'],
  causalDropped: ['causal_dropped', 'Causal packets that depended on a lost message'],
  orderRuns: ['order_runs', 'Order runs that this member has sent as the sequencer'],
  orderedAtClose: ['packets_ordered_at_close', 'Packets of total order that were placed by the close of a view'],
  safeDelivered: ['packets_safe', 'Safe packets that were delivered because all members had them'],
  safeAtClose: ['packets_safe_at_close', 'Safe packets that were delivered at the close of a view'],
}

/** A single value, a value for each set of labels, or none. */
type Reading = number | boolean | readonly Value[] | undefined

/** Labels each value of a reading with the name of its group. */
function valuesOf({ group: { name } }: Sample, reading: Reading = []): Value[] {
  const values = typeof reading === 'object' ? reading : [{ labels: {}, value: Number(reading) }]
  return values.map(value => ({ ...value, labels: { group: name, ...value.labels } }))
}

function gauge(name: string, aggregator: Aggregator, help: string, read: (sample: Sample) => Reading): Metric {
  return { name: `tutti_${name}`, help, type: 'gauge', aggregator, read: sample => valuesOf(sample, read(sample)) }
}

function counter(name: string, help: string, read: (stats: Stats) => Reading): Metric {
  return { name: `tutti_${name}_total`, help, type: 'counter', read: sample => valuesOf(sample, read(sample.stats)) }
}

/** 1 for the current state, and 0 for the others. */
const stateSet = (label: string, states: readonly string[], current: string | null): Value[] =>
  states.map(state => ({ labels: { [label]: state }, value: Number(state === current) }))

const SEND_LIMITS: readonly SendLimit[] = ['network', 'reader', 'cap']
const DISK_FAULTS: readonly DiskFault[] = ['hung', 'full', 'damaged']

/** The members that `tutti_slow_reader` has named, the most recent last. */
const namedReaders = new WeakMap<Group, readonly string[]>()
const FORMER_NAMES_MAX = 64

/** A member that was named once stays at 0, because OpenTelemetry repeats the last value of a series that ends. */
function seriesOf(
  group: Group,
  memory: WeakMap<Group, readonly string[]>,
  names: readonly string[],
  read: (member: string) => number,
): Value[] {
  return withFormer(group, memory, names).map(member => ({ labels: { member }, value: read(member) }))
}

/** Adds the latest of the names that earlier calls have had. */
function withFormer(group: Group, memory: WeakMap<Group, readonly string[]>, names: readonly string[]): string[] {
  const former = (memory.get(group) ?? []).filter(name => !names.includes(name))
  const named = [...former.slice(-FORMER_NAMES_MAX), ...names]
  memory.set(group, named)
  return named
}

function readSlowReaders({ group, stats: { slowReaders } }: Sample): Value[] {
  return seriesOf(group, namedReaders, slowReaders, member => Number(slowReaders.includes(member)))
}

/** The members that `tutti_lag_seconds` has named. */
const namedLaggards = new WeakMap<Group, readonly string[]>()

/** This member and those that have lagged. A series for every pair of members would be too many in a large group. */
function readLags({ group, stats }: Sample): Value[] {
  const lagsMs = new Map(Object.entries(stats.lagMs))
  const names = [...lagsMs].flatMap(([name, ms]) => (ms > 0 || name === group.self.name ? name : []))
  return seriesOf(group, namedLaggards, names, member => (lagsMs.get(member) ?? 0) / 1_000)
}

const READER_KINDS: readonly UnreadStats['kind'][] = ['subscription', 'loop', 'watcher']

/** Subjects are no labels, because an application may subscribe to any number of patterns. */
function readUnread({ stats: { unread } }: Sample): Value[] {
  return READER_KINDS.map(kind => {
    const longest = unread.find(reader => reader.kind === kind)
    return { labels: { reader: kind }, value: (longest?.behindMs ?? 0) / 1_000 }
  })
}

/** The labels that `tutti_subscription_behind_messages` has had, as JSON. */
const namedSubscriptions = new WeakMap<Group, readonly string[]>()
/** An application may subscribe to any number of patterns, so only those furthest behind get a series. */
const SUBSCRIPTIONS_MAX = 64

/** A closed subscription stays at 0, as in `seriesOf`. One whose distance is unknown has no value. */
function readSubscriptions({ group, stats: { subscriptions } }: Sample): Value[] {
  const byLabels = Map.groupBy(subscriptions, ({ bus, pattern }) => JSON.stringify({ bus, pattern }))
  const furthest = [...byLabels.keys()].slice(0, SUBSCRIPTIONS_MAX)
  return withFormer(group, namedSubscriptions, furthest).flatMap(labels => {
    const value = byLabels.has(labels) ? byLabels.get(labels)!.find(({ behind }) => behind !== null)?.behind : 0
    return value == null ? [] : { labels: JSON.parse(labels), value }
  })
}

/** The members that `tutti_absent_seat` has named. */
const namedSeats = new WeakMap<Group, readonly string[]>()

function readAbsentSeats({ group, report: { seats = [], seat } }: Sample): Value[] {
  // A member without a view reports every seat as absent, even its own.
  const absent = seats.filter(({ id, member, isFormer }) => member === 'absent' && !isFormer && id !== seat)
  const names = [...new Set(seats.map(({ name }) => name))]
  return seriesOf(group, namedSeats, names, member => Number(absent.some(({ name }) => name === member)))
}

/** The values of each kind of request, labelled with that kind. Prometheus treats an empty label as absent. */
const byRequestKind = ({ requests }: Stats, read: (kind: RequestStats) => readonly Value[]): Value[] =>
  requests.flatMap(kind => {
    const labels = { call: kind.call, bus: kind.bus ?? '', pattern: kind.pattern ?? '' }
    return read(kind).map(value => ({ ...value, labels: { ...labels, ...value.labels } }))
  })

const byOutcome = (counts: Readonly<Record<string, number>>): Value[] =>
  Object.entries(counts).map(([outcome, value]) => ({ labels: { outcome }, value }))

const requestGauge = (field: 'open' | 'waiting' | 'running' | 'queued', help: string): Metric =>
  gauge(`requests_${field}`, 'sum', help, ({ stats }) =>
    byRequestKind(stats, kind => [{ labels: {}, value: kind[field] }]),
  )

const REQUEST_DURATION = 'tutti_request_duration_seconds'

function readDurations({ outcomes, durations: { buckets, sumMs } }: RequestStats): Value[] {
  const count = Object.values(outcomes).reduce((sum, calls) => sum + calls)
  const bucket = (le: string, value: number): Value => ({
    labels: { le },
    value,
    metricName: `${REQUEST_DURATION}_bucket`,
  })
  return [
    ...buckets.map(({ upToMs, calls }) => bucket(`${upToMs / 1_000}`, calls)),
    bucket('+Inf', count),
    { labels: {}, value: sumMs / 1_000, metricName: `${REQUEST_DURATION}_sum` },
    { labels: {}, value: count, metricName: `${REQUEST_DURATION}_count` },
  ]
}

export const METRICS: readonly Metric[] = [
  gauge('members', 'max', 'Members of the view', ({ group }) => group.view.members.length),
  gauge('view_id', 'max', 'Number of the view', ({ group }) => group.view.id),
  gauge('has_quorum', 'min', '1 if this member hears from a quorum of its view', ({ group }) => group.hasQuorum),
  gauge('has_view', 'min', '1 if this member is in a view', ({ report }) => report.place !== null),
  gauge('absent_seat', 'max', '1 for each seat whose server is not with this member', readAbsentSeats),
  gauge(
    'missing_servers',
    'max',
    'Servers that the view lacks, by the option `servers`',
    ({ report: { servers } }) => servers && Math.max(0, servers.expected - servers.present),
  ),
  gauge(
    'is_leader',
    'sum',
    '1 at `group.leader`. It does not show the leader of a job',
    ({ group: { leader, self } }) => leader?.incarnation === self.incarnation,
  ),
  gauge(
    'blocked',
    'max',
    '1 if messages have waited for more than half a second',
    ({ group }) => group.internals.reporter.isBlocked,
  ),
  gauge(
    'send_bytes_per_second',
    'sum',
    'Bytes of messages and repairs in the last second',
    ({ stats }) => stats.bytesPerSecond,
  ),
  gauge('round_trip_seconds', 'max', 'Round trip to the slowest receiver', ({ stats: { roundTripMs } }) =>
    roundTripMs === null ? undefined : Math.round(1_000 * roundTripMs) / 1e6,
  ),
  gauge('send_limited', 'max', '1 for what has held this sender back for most of the last second', ({ stats }) =>
    stateSet('by', SEND_LIMITS, stats.limitedBy),
  ),
  gauge(
    'slow_reader',
    'max',
    '1 for each member whose application holds up the messages of this sender',
    readSlowReaders,
  ),
  gauge(
    'lag_seconds',
    'max',
    'How far a member is behind the sequencer, in a group that confirms by majority',
    readLags,
  ),
  gauge(
    'relayed_clients',
    'max',
    'Clients that a client reaches only through a server, or that are sending through a server',
    ({ stats }) => stats.relayed.length,
  ),
  gauge('unread_seconds', 'max', "The longest time for which one of this member's readers has been behind", readUnread),
  gauge(
    'subscription_behind_messages',
    'max',
    'Messages of the log, matching or not, after the cursor of a subscription with `from`',
    readSubscriptions,
  ),
  gauge(
    'history_seconds',
    'max',
    "Age of the oldest message that this member's log can serve",
    ({ stats: { history } }) => (history?.ageMs == null ? undefined : history.ageMs / 1_000),
  ),
  gauge(
    'history_kept_bytes',
    'sum',
    'Size of the files that the log keeps only for subscriptions with `from`',
    ({ stats }) => stats.history?.keptBytes,
  ),
  gauge('disk_fault', 'max', "1 while the disk of this member's log has that fault", ({ stats }) =>
    stateSet('fault', DISK_FAULTS, stats.diskFault),
  ),
  gauge('awaited_disks', 'max', 'Failed disks for which the group waits', ({ stats }) => stats.awaitedDisks.length),
  gauge('memory_used_ratio', 'max', 'Live memory as a share of its limit', ({ report }) => report.memory?.share),
  gauge(
    'state_bytes',
    'max',
    "Memory of this member's copy of a map, of retained values, or of MQTT sessions",
    ({ group }) =>
      Array.from(group.internals.memory.states.sizes, ([state, { bytes }]) => ({ labels: { state }, value: bytes })),
  ),
  gauge('memory_level', 'max', "1 while this member's memory nears its quota, or has reached it", ({ report }) =>
    stateSet('level', ['high', 'full'], report.memory?.level ?? null),
  ),
  gauge(
    'faults_left',
    'min',
    'Further faulty members that a Byzantine group tolerates',
    ({ stats }) => stats.health?.faultsLeft,
  ),
  ...Object.entries(COUNTERS).map(([key, [name, help]]) =>
    counter(name, help, stats => stats[key as keyof typeof COUNTERS]),
  ),
  counter('packets_dropped', 'Malformed and foreign packets, by cause', ({ dropped }) =>
    Object.entries(dropped).map(([cause, value]) => ({ labels: { cause }, value })),
  ),
  counter('requests', "This member's requests that have ended, by outcome", stats =>
    byRequestKind(stats, ({ outcomes }) => byOutcome(outcomes)),
  ),
  {
    name: REQUEST_DURATION,
    help: "Time from the call of this member's requests to their end",
    type: 'histogram',
    read: sample => valuesOf(sample, byRequestKind(sample.stats, readDurations)),
  },
  requestGauge('open', "This member's requests that have been sent, and have no answer yet"),
  requestGauge('waiting', "This member's requests that wait for a responder, or behind the limit of open requests"),
  requestGauge('running', 'Requests that a handler or listener of this member has not answered yet'),
  requestGauge('queued', 'Requests that wait at this member, because their responder has reached its `runningMax`'),
  counter('requests_handled', 'Requests to this member that have ended, by outcome', stats =>
    byRequestKind(stats, ({ handled }) => byOutcome(handled)),
  ),
]

const escaped = (text: string): string => text.replace(/[\\"\n]/g, found => (found === '\n' ? '\\n' : `\\${found}`))

/** The metrics of a group in the text format of Prometheus, version 0.0.4. */
export function metricsText(group: Group): string {
  const sample = sampleOf(group)
  return METRICS.map(({ name, help, type, read }) => {
    const lines = read(sample).map(({ labels, value, metricName = name }) => {
      const pairs = Object.entries(labels).map(([label, text]) => `${label}="${escaped(text)}"`)
      return `${metricName}{${pairs.join(',')}} ${value}\n`
    })
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join('')}`
  }).join('')
}

/** The members that report to one registry or meter, with the labels that tell those of one group apart. */
type Reporters = Map<Group, Value['labels']>

function addReporter(reporters: Reporters, member: Group): void {
  if (reporters.has(member)) return
  const taken: unknown[] = [...reporters].flatMap(([{ name }, { self }]) => (name === member.name ? [self] : []))
  // Separate groups can have the same name, and members with the same name.
  const self = taken.includes(member.self.name) ? member.self.incarnation : member.self.name
  reporters.set(member, taken.includes(undefined) ? { self } : {})
  listenTo(member, 'left', () => reporters.delete(member))
}

const readFrom = ({ read }: Metric, member: Group, labels: Value['labels']): Value[] =>
  read(sharedSampleOf(member)).map(value => ({ ...value, labels: { ...value.labels, ...labels } }))

/** A registry of `prom-client`. */
export interface PrometheusRegistry {
  registerMetric(metric: never): void
  getSingleMetric?(name: string): unknown
}

const ofRegistry = new WeakMap<PrometheusRegistry, Reporters>()

/**
 * Adds the metrics of a group to a registry of `prom-client`, until this member leaves. Several groups can share a
 * registry.
 */
export function registerPrometheus(registry: PrometheusRegistry, group: Group | Promise<Group>): void {
  // `registry.clear()` removes the metrics.
  if (METRICS.every(({ name }) => registry.getSingleMetric && !registry.getSingleMetric(name)))
    ofRegistry.delete(registry)
  const reporters = ofRegistry.getOrInsertComputed(registry, () => addToRegistry(registry))
  whenJoined(group, member => addReporter(reporters, member))
}

function addToRegistry(registry: PrometheusRegistry): Reporters {
  const reporters: Reporters = new Map()
  for (const each of METRICS) {
    const { name, help, type, aggregator = 'sum' } = each
    const metric = {
      name,
      help,
      type,
      aggregator,
      // Spread `metric` on each call, because the registry renames it when it uses the OpenMetrics format.
      get: async () => ({ ...metric, values: [...reporters].flatMap(reporter => readFrom(each, ...reporter)) }),
      reset: () => {},
    }
    registry.registerMetric(metric as never)
  }
  return reporters
}

/** A meter of `@opentelemetry/api`. */
export interface OpenTelemetryMeter {
  createObservableCounter(name: string, options: { readonly description: string }): Instrument
  createObservableGauge(name: string, options: { readonly description: string }): Instrument
}

interface Instrument {
  addCallback(callback: Observe): void
}

type Observe = (result: { observe(value: number, attributes: Record<string, string>): void }) => void

const ofMeter = new WeakMap<OpenTelemetryMeter, Reporters>()

/** Adds the metrics of a group to a meter of `@opentelemetry/api`, until this member leaves. */
export function registerOpenTelemetry(meter: OpenTelemetryMeter, group: Group | Promise<Group>): void {
  whenJoined(group, member => addReporter(ofMeter.getOrInsertComputed(meter, addToMeter), member))
}

function addToMeter(meter: OpenTelemetryMeter): Reporters {
  const reporters: Reporters = new Map()
  for (const metric of METRICS.flatMap(withoutHistogram)) {
    const { name, help: description, type } = metric
    // Exporters for Prometheus add `_total` themselves.
    const instrument =
      type === 'counter'
        ? meter.createObservableCounter(name.replace(/_total$/, ''), { description })
        : meter.createObservableGauge(name, { description })
    let observed: (readonly [Group, readonly Value[]])[] = []
    instrument.addCallback(result => {
      // The SDK repeats the last value of a series that ends, so a member that has left would keep its quorum.
      const ended =
        type === 'gauge' ? observed.flatMap(([member, values]) => (reporters.has(member) ? [] : values)) : []
      for (const { labels } of ended) result.observe(0, labels)
      // A successor with the same labels overwrites those zeros.
      observed = Array.from(reporters, ([member, labels]) => [member, readFrom(metric, member, labels)] as const)
      for (const [, values] of observed) for (const { value, labels } of values) result.observe(value, labels)
    })
  }
  return reporters
}

/** OpenTelemetry has no observable histogram, so each series of one becomes a counter. */
function withoutHistogram(metric: Metric): Metric[] {
  if (metric.type !== 'histogram') return [metric]
  return HISTOGRAM_SUFFIXES.map(suffix => {
    const name = metric.name + suffix
    const read = (sample: Sample): Value[] => metric.read(sample).filter(({ metricName }) => metricName === name)
    return { ...metric, name, type: 'counter', read }
  })
}

function whenJoined(group: Group | Promise<Group>, add: (group: Group) => void): void {
  const begin = (member: Group) => {
    refuseForeignGroup(member)
    add(member)
  }
  if ('then' in group) group.then(begin).catch(error => warnOfFailure(undefined, 'no metrics of a group', error))
  else begin(group)
}
