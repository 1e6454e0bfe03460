import { TuttiError } from '../../base/errors.js'
import type { MemoryPort, MemoryReading } from '../../base/ports.js'
import type { MemoryUse } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import { MQTT_PREFIX } from '../machines/adapters.js'
import { StateSize } from '../machines/state-size.js'
import { MemoryGauge, type MemoryPool } from './gauge.js'
import { CACHE_BYTES_DEFAULT, type DecodingCause, ValueCache } from './value-cache.js'

/** The share of the quota from which the memory is high. */
const HIGH = 0.8
/** A level ends at this share of where it began. */
const HYSTERESIS = 0.95
/** The share of the quota that the states may have whatever the application holds. */
const GRANTED = 0.1
/** Shares of a limit: what the cache may take, and up to which use large values may enlarge it. */
const CACHED = 0.1
const CACHED_UP_TO = 0.6
/** Shares of a limit: where the process would soon die, what counts as shrinking, and `rebuiltBytesMax`. */
const CRITICAL = 0.85
const SHRUNK = 0.075
const REBUILT = 0.05
/** The peak of a smaller state is not remembered, because an application may open any number of them in turn. */
const NEGLIGIBLE = SHRUNK / 10_000
/** The sizes are added up after changes of this many bytes, or this long after a change. */
const REVIEW_BYTES = 262_144
const REVIEW_MS = 100
/** About what a change adds to a state besides its own bytes. */
const CHANGE_BYTES = 256
/** No change or major collection need come to tell that the memory has become free. */
const RECHECK_MS = 1_000
/** How long a refusal waits for a major collection to confirm it. An idle member may never have one. */
const UNCONFIRMED_MS = 5_000

/** The pauses between the collections that a full member provokes. They double up to the limit. */
const COLLECT_MS_MIN = 1_000
const COLLECT_MS_MAX = 8_000
/** A collection takes longer in a large heap, so the limit is at least a millisecond for this many bytes. */
const COLLECT_BYTES_PER_MS = 65_536

const limitOf = (reading: MemoryReading | undefined): number =>
  reading ? Math.min(reading.heapBytesMax, reading.hostBytesMax) : Number.POSITIVE_INFINITY

const REMEDY = 'Delete data, or provide more memory (--max-old-space-size)'
const NO_COLLECTION = 'this member could not bring on a garbage collection, so it may refuse writes for longer'
const percent = (share: number): string => `${Math.round(100 * share)}%`

/** A member's replicated states, as its budget sees them. */
export interface BudgetedStates {
  /** By name: the open states that keep their size. */
  readonly sizes: ReadonlyMap<string, StateSize>
  /** How much memory is held for a while beside them. Infinite if that is not known. */
  readonly transientBytes: number
  /** Whether any state is open, counted or not. */
  readonly hasCopies: boolean
  /** The level has become `full`, or has ceased to be. */
  onFull?(isFull: boolean): void
  /** The process would soon die of its states. @param name  the largest */
  onExhausted?(name: string, error: TuttiError): void
  /** The states have become much smaller than they each were. */
  onShrunk?(): void
}

export function refusal(state: string, members: readonly string[]): TuttiError {
  const problem = `the memory of ${members.join(', ')} is nearly full (limits.memoryShareMax)`
  return new TuttiError('ERR_TUTTI_MEMORY', `the ${state} cannot grow, because ${problem}. ${REMEDY}`)
}

/** Empty unless the largest state is that of MQTT brokers, which the quota does not limit. */
function adviceOnQueues(sizes: BudgetedStates['sizes']): string {
  const [largest] = [...sizes].sort(([, a], [, b]) => b.bytes - a.bytes)
  if (!largest?.[0].startsWith(MQTT_PREFIX)) return ''
  const [name, { bytes }] = largest
  return (
    `. The replicated state ${name} takes ${(bytes / 1e6).toFixed(1)} MB, and no quota limits its queues. ` +
    'To delete the queue of an absent MQTT client, connect with its client ID and a clean session'
  )
}

/** Judges whether a member's states fit into its memory, and gives the cache what is left. */
export class MemoryBudget {
  /** Undefined if the member cannot measure its memory. */
  use: MemoryUse | undefined
  readonly cache = new ValueCache((bytes, cause) => this.#warnOfDecoding(bytes, cause))
  /** What closed states may take while a checkpoint computes one more, or while they wait to be opened. */
  readonly rebuiltBytesMax: number
  readonly states: BudgetedStates
  readonly stop: (() => void) | undefined
  readonly #context: MemberContext
  readonly #port: MemoryPort | undefined
  readonly #gauge: MemoryGauge | undefined
  /** By name: the largest share of a limit that the state has had since the last `onShrunk`. */
  readonly #peakShares = new Map<string, number>()
  #unreviewedBytes = 0
  #hasWarned = false
  /** While the memory is full: when to provoke the next collection, and the pause before that. */
  #collection: { readonly atMs: number; readonly pauseMs: number } | undefined
  /** From this time until the next major collection, only the confirmed rest counts against the quota. */
  #doubtFromMs: number | undefined

  constructor(port: MemoryPort | undefined, context: MemberContext, states: BudgetedStates) {
    this.#context = context
    this.states = states
    this.#port = port
    this.#gauge = port && new MemoryGauge(port)
    this.rebuiltBytesMax = REBUILT * limitOf(port?.read?.())
    this.use = port && { share: port.usedShare(), level: 'normal' }
    this.stop = port?.watch(isMajor => isMajor && this.#review(true))
  }

  get isFull(): boolean {
    return this.use?.level === 'full'
  }

  /** A counted state has taken a change or a part of a snapshot of that length, or has been loaded or closed. */
  onChanged(bytes = REVIEW_BYTES): void {
    if (this.#gauge === undefined) return
    const before = this.#unreviewedBytes
    this.#unreviewedBytes += CHANGE_BYTES + (this.isFull ? REVIEW_BYTES : bytes)
    // Not at once, because the review may close the caller's copy.
    if (before < REVIEW_BYTES && this.#unreviewedBytes >= REVIEW_BYTES) queueMicrotask(this.#review)
    else if (before === 0) this.#context.driver.schedule(REVIEW_MS, this.#review)
  }

  get #quota(): number {
    const { memoryShareMax } = this.#context.options
    return memoryShareMax < 1 ? memoryShareMax : Number.POSITIVE_INFINITY
  }

  readonly #review = (isMajor = false): void => {
    if (this.#context.lifecycle.isClosed) return
    const { sizes, transientBytes } = this.states
    const total = new StateSize()
    for (const size of sizes.values()) total.add(size)
    const pools = this.#gauge!.measure(total, this.cache.bytes + transientBytes, isMajor)
    this.#unreviewedBytes = 0
    if (isMajor) this.#doubtFromMs = undefined
    this.#limitCache(pools, isMajor && transientBytes === Number.POSITIVE_INFINITY)
    this.#judge(pools, sizes.size > 0 && this.#context.self.voter)
    this.#watchShrinking(pools, sizes)
    this.#watchExhaustion(pools, sizes)
    this.#provokeCollections(pools)
    if (this.isFull) this.#context.driver.schedule(RECHECK_MS, this.#recheck)
  }

  /** Only a major collection shows that the application has freed memory, and an idle process may never have one. */
  #provokeCollections([heap]: readonly MemoryPool[]): void {
    const { clock, reporter } = this.#context
    const nowMs = clock.now()
    const last = this.#collection
    if (!this.isFull) this.#collection = undefined
    else if (last === undefined) this.#collection = { atMs: nowMs + COLLECT_MS_MIN, pauseMs: COLLECT_MS_MIN }
    else if (nowMs >= last.atMs) {
      const heapBytes = this.#gauge!.knowsBytes ? heap.restBytes + heap.takenBytes : 0
      const pauseMs = Math.min(2 * last.pauseMs, Math.max(COLLECT_MS_MAX, heapBytes / COLLECT_BYTES_PER_MS))
      this.#collection = { atMs: nowMs + pauseMs, pauseMs }
      this.#port!.collect?.().catch(cause =>
        reporter.onError(new TuttiError('ERR_TUTTI_MEMORY', NO_COLLECTION, { cause })),
      )
    }
  }

  readonly #recheck = (): void => this.#review()

  /** @param isReplayGrowing  a replay that nothing counts may need the memory that seems free */
  #limitCache(pools: readonly MemoryPool[], isReplayGrowing: boolean): void {
    const roomUpTo = (share: number): number =>
      Math.min(...pools.map(({ bytesMax, restBytes, countedBytes }) => share * bytesMax - restBytes - countedBytes))
    const { knowsBytes } = this.#gauge!
    const usualBytes = knowsBytes ? CACHED * Math.min(...pools.map(({ bytesMax }) => bytesMax)) : CACHE_BYTES_DEFAULT
    const freeBytes = knowsBytes && !isReplayGrowing ? roomUpTo(Math.min(CACHED_UP_TO, this.#quota)) : 0
    this.cache.limit(Math.min(usualBytes, roomUpTo(this.#quota)), freeBytes)
  }

  /** @param mayRefuse  a refusal would protect this member. Otherwise it is never full */
  #judge(pools: readonly MemoryPool[], mayRefuse: boolean): void {
    const wasFull = this.isFull
    const fullShare = this.#quota * (wasFull ? HYSTERESIS : 1)
    const grantedShare = this.#gauge!.knowsBytes ? GRANTED * fullShare : 0
    const nowMs = this.#context.clock.now()
    const isInDoubt = nowMs >= (this.#doubtFromMs ?? Number.POSITIVE_INFINITY)
    const isFilled = ({ bytesMax, lastingBytes, confirmedBytes, countedBytes }: MemoryPool): boolean =>
      ((isInDoubt ? confirmedBytes : lastingBytes) + countedBytes) / bytesMax >= fullShare &&
      countedBytes >= grantedShare * bytesMax
    const isFull = mayRefuse && pools.some(isFilled)
    if (isFull) this.#doubtFromMs ??= nowMs + UNCONFIRMED_MS
    const share = Math.max(...pools.map(pool => (pool.restBytes + pool.countedBytes) / pool.bytesMax))
    const isHigh = share >= this.#quota * HIGH * (this.use!.level === 'normal' ? 1 : HYSTERESIS)
    this.use = { share, level: isFull ? 'full' : isHigh ? 'high' : 'normal' }
    if (isFull !== wasFull) this.states.onFull?.(isFull)
    if (!isHigh) this.#hasWarned = false
    else if (isFull ? !wasFull : !this.#hasWarned && this.states.hasCopies) this.#warn(share, mayRefuse)
  }

  /** Each state is replayed by itself, so after a restart their peaks could meet. */
  #watchShrinking([heap, host]: readonly MemoryPool[], sizes: BudgetedStates['sizes']): void {
    const peaks = this.#peakShares
    const shareOf = (size: StateSize | undefined): number =>
      size ? Math.max((size.bytes - size.binaryBytes) / heap.bytesMax, size.bytes / host.bytesMax) : 0
    let shrunk = 0
    for (const [name, peak] of peaks) shrunk += Math.max(0, peak - shareOf(sizes.get(name)))
    if (shrunk >= SHRUNK) {
      peaks.clear()
      this.states.onShrunk?.()
    }
    for (const [name, size] of sizes)
      if (shareOf(size) > (peaks.get(name) ?? NEGLIGIBLE)) peaks.set(name, shareOf(size))
  }

  #watchExhaustion(pools: readonly MemoryPool[], sizes: BudgetedStates['sizes']): void {
    const [isHeapExhausted, isHostExhausted] = pools.map(
      ({ bytesMax, confirmedBytes, takenBytes }) =>
        confirmedBytes + takenBytes >= Math.max(CRITICAL, this.#quota) * bytesMax &&
        takenBytes >= GRANTED * this.#quota * bytesMax,
    )
    if (!isHeapExhausted && !isHostExhausted) return
    const measure = isHeapExhausted ? 'heapBytes' : 'bytes'
    const [[name]] = [...sizes].sort(([, a], [, b]) => b[measure] - a[measure])
    const problem = `the ${name} does not fit into the memory of this member, so this member has closed it`
    this.states.onExhausted?.(name, new TuttiError('ERR_TUTTI_MEMORY', `${problem}. ${REMEDY}`))
  }

  #warnOfDecoding(bytes: number, cause: DecodingCause): void {
    const value = `a value of a map takes about ${(bytes / 2 ** 20).toFixed(1)} MiB when decoded`
    const advice =
      cause === 'copied'
        ? 'Each read decodes it again, to make a copy of its own. If you only read the value, use map.peek(key)'
        : 'The cache has no room for it, so each read decodes it again. ' +
          'Split the value into several entries, or provide more memory (--max-old-space-size)'
    this.#context.reporter.warn('TUTTI_NOT_CACHED', `${value}. ${advice}`)
  }

  #warn(share: number, mayRefuse: boolean): void {
    const when = this.isFull
      ? 'now'
      : share < this.#quota
        ? `once the usage reaches ${percent(this.#quota)}`
        : 'much further'
    const outlook = mayRefuse
      ? `Maps and retained values cannot grow ${when}`
      : 'No quota protects it from running out of memory'
    this.#hasWarned = true
    this.#context.reporter.warn(
      'TUTTI_MEMORY',
      `this member uses ${percent(share)} of its memory. ${outlook}. ${REMEDY}${adviceOnQueues(this.states.sizes)}`,
    )
  }
}
