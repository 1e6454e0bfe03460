import { types } from 'node:util'
import { AsyncScope } from '../../base/async-scope.js'
import { TuttiError } from '../../base/errors.js'
import type { Reporter } from '../../runtime/context.js'
import {
  APPROXIMATE,
  type ChangeContext,
  type ChangeOrigin,
  type Machine,
  type StateMachine,
} from '../machines/contract.js'
import type { ClassList } from '../msgpack/classes.js'
import { type GraphOptions, type PackedGraph, packGraph } from '../msgpack/graph-writer.js'
import type { Slices } from '../msgpack/slices.js'
import { Writer } from '../msgpack/writer.js'
import { builtInMachine } from './built-in.js'
import { encodeResult, NO_RESULT } from './writes/results.js'

const RESULTS_MAX = 100_000

type Options = StateMachine<unknown, unknown, unknown>

/** The machine for the options of `group.replicate`. */
export const machineOf = (
  name: string,
  options: Options,
  reporter: Reporter,
  hasOldReaders?: () => boolean,
): Machine =>
  APPROXIMATE in options || options.apply === builtInMachine(name)?.apply
    ? options
    : new CustomMachine(name, options, reporter, hasOldReaders)

/** A state machine of the application. It provides `reply`, and reports the mistakes that would corrupt the state. */
export class CustomMachine implements Machine {
  readonly name: string
  readonly expendable: boolean | undefined
  readonly resultsMax: number
  readonly classList: ClassList
  /** Whether the next `apply` encodes its result. */
  wantsResult = false
  /** The encoded result of the last `apply`, if it was wanted. The next one overwrites it. */
  result = NO_RESULT
  hasReplied = false
  readonly #options: Options
  readonly #reporter: Reporter
  /** Whether the group has a member that knows no names of classes. */
  readonly #hasOldReaders: () => boolean
  readonly #scope = new AsyncScope()
  readonly #writer = new Writer()
  readonly #warned = new Set<string>()
  /** Not enumerable, because a program may keep the origin of a change in its state. */
  readonly #replyProperty = { value: (result: unknown): undefined => this.#reply(result) }
  #isApplying = false

  constructor(name: string, options: Options, reporter: Reporter, hasOldReaders: () => boolean = () => false) {
    this.name = name
    this.expendable = options.expendable
    this.resultsMax = options.resultsMax ?? RESULTS_MAX
    this.classList = new Map(Object.entries(options.classes ?? {}).map(([key, { prototype }]) => [key, prototype]))
    this.#hasOldReaders = hasOldReaders
    this.#options = options
    this.#reporter = reporter
  }

  get snapshot(): Machine['snapshot'] {
    const { snapshot } = this.#scope.methodsOf(this.#options, 'snapshot')
    return snapshot && (state => this.#scope.generating(snapshot(state)))
  }

  /** Whether the application's `snapshot` is a generator function. */
  get hasGenerator(): boolean {
    return types.isGeneratorFunction(this.#options.snapshot)
  }

  get restore(): Machine['restore'] {
    return this.#scope.methodsOf(this.#options, 'restore').restore
  }

  get decoder(): Machine['decoder'] {
    const { decoder } = this.#scope.methodsOf(this.#options, 'decoder')
    return decoder && (() => this.#scope.methodsOf(decoder(), 'write', 'end'))
  }

  /** Whether a change that this member has not applied itself may have had a result. */
  get mayReply(): boolean {
    return this.hasReplied || this.#options.apply.length > 2
  }

  /** Whether tutti both encodes and decodes the state. A lone `restore` expects the bytes of a tree. */
  get isPacked(): boolean {
    return (this.snapshot ?? this.restore ?? this.decoder) === undefined
  }

  /** How the default snapshot treats instances at present. */
  get graphOptions(): GraphOptions {
    return { classes: this.classList, namesOnlyListed: this.#hasOldReaders() }
  }

  /** Whether `pack` has met something that a snapshot cannot keep. */
  get isLossy(): boolean {
    return this.#warned.has('TUTTI_LOSSY_SNAPSHOT')
  }

  initial(): unknown {
    return this.#scope.run(() => this.#options.initial())
  }

  apply(state: unknown, change: unknown, origin: ChangeOrigin): unknown {
    const context = Object.defineProperty(origin, 'reply', this.#replyProperty) as ChangeContext<unknown>
    this.result = NO_RESULT
    this.#isApplying = true
    try {
      const next = this.#scope.run(() => this.#options.apply(state, change, context))
      if (typeof next === 'object' && types.isPromise(next))
        throw new TypeError('it returned a promise, but must be synchronous')
      return next
    } finally {
      this.#isApplying = false
    }
  }

  /** The default snapshot. Warns of what it cannot keep. */
  *pack(state: unknown, isThorough = false): Slices<PackedGraph> {
    const packed = yield* packGraph(state, { isThorough, ...this.graphOptions })
    if (packed.loss !== undefined) this.warnOnce('TUTTI_LOSSY_SNAPSHOT', packed.loss)
    return packed
  }

  /** @param subject  distinguishes warnings with the same code */
  warnOnce(code: string, problem: string, subject = ''): void {
    if (this.#warned.has(code + subject)) return
    this.#warned.add(code + subject)
    this.#reporter.warn(code, `replicated state ${this.name}: ${problem}`)
  }

  #reply(result: unknown): undefined {
    if (!this.#isApplying)
      throw new TuttiError('ERR_TUTTI_STATE', `replicated state ${this.name}: call \`reply\` before \`apply\` returns`)
    this.hasReplied = true
    if (this.wantsResult) this.result = encodeResult(this.#writer, result)
  }
}

export const mayReply = (machine: Machine): boolean => machine instanceof CustomMachine && machine.mayReply
