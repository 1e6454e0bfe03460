import { TuttiError } from 'tutti'
import type { ExtensionCommand } from './codec.js'
import type { Fields, Pipe, PipeCommands, PipeOperation } from './extension.js'
import { commandError } from './fields.js'

/** Bounds on the running operations. */
const RUNNING_MAX = 10_000
const RUNNING_BYTES_MAX = 64 * 1_048_576

type OnFailure = (error: Pick<TuttiError, 'code' | 'message'>, id: string | undefined) => void

export type OpenExtensions = (pipe: Omit<Pipe, 'group'>) => readonly PipeCommands[]

/** Runs the commands of the extensions of one pipe, and writes their results. */
export class ExtensionHost {
  readonly #pipe: Omit<Pipe, 'group'>
  readonly #commands: readonly PipeCommands[]
  readonly #operations: ReadonlyMap<string, PipeOperation>
  readonly #responses: ReadonlyMap<string, (fields: Fields) => void>
  readonly #onFailure: OnFailure
  readonly #running = new Set<ExtensionCommand>()
  #runningBytes = 0

  /** @param onFailure  called when an operation has failed, after its event */
  constructor(pipe: Omit<Pipe, 'group'>, open: OpenExtensions, onFailure: OnFailure) {
    this.#onFailure = onFailure
    this.#pipe = pipe
    this.#commands = open(pipe)
    this.#operations = new Map(this.#commands.flatMap(({ operations = {} }) => Object.entries(operations)))
    this.#responses = new Map(this.#commands.flatMap(({ responses = {} }) => Object.entries(responses)))
  }

  /** The operations that have no result yet. */
  get running(): ReadonlySet<ExtensionCommand> {
    return this.#running
  }

  /** Whether `run` would refuse another operation. */
  get isFull(): boolean {
    return this.#running.size >= RUNNING_MAX || this.#runningBytes >= RUNNING_BYTES_MAX
  }

  get awaitsResponses(): boolean {
    return this.#commands.some(commands => commands.awaitsResponses?.())
  }

  /** Returns false if the command is not a response. */
  respond({ name, fields, id }: ExtensionCommand): boolean {
    const respond = this.#responses.get(name)
    try {
      respond?.(fields)
    } catch (error) {
      this.#writeError(error, id)
    }
    return respond !== undefined
  }

  /** Resolves when the command has its result. */
  async run(command: ExtensionCommand, signal: AbortSignal): Promise<void> {
    if (this.respond(command)) return
    const { name, fields, id, bytes } = command
    if (this.isFull) {
      const message = `${RUNNING_MAX} commands or ${RUNNING_BYTES_MAX} bytes have no result yet: wait for some of them`
      return this.#fail(new TuttiError('ERR_TUTTI_OVERFLOW', message), id)
    }
    this.#running.add(command)
    this.#runningBytes += bytes
    try {
      const operation = this.#operations.get(name)
      if (operation === undefined)
        throw new Error(
          `"${name}" needs an option on the command line, such as --map or --transactions: see \`tutti pipe --help\``,
        )
      const { event, ...result } = await operation(fields, signal)
      if (this.#running.has(command)) this.#pipe.event(event, { id, ...result })
      if (event === 'error') this.#onFailure(result as Pick<TuttiError, 'code' | 'message'>, id)
    } catch (error) {
      const isGivenUp = signal.aborted && (error as Error).name === 'AbortError'
      if (this.#running.has(command)) this.#fail(isGivenUp ? unfinished() : error, id)
    }
    this.#running.delete(command)
    this.#runningBytes -= bytes
  }

  /** See `PipeCommands.flushed`. */
  flushed(): Promise<unknown> {
    return Promise.allSettled(this.#commands.map(commands => commands.flushed?.()))
  }

  /** Fails the running operations, because the process is ending. */
  abandon(): void {
    for (const { id } of this.#running) this.#fail(unfinished(), id)
    this.#running.clear()
  }

  #fail(error: unknown, id: string | undefined): void {
    this.#writeError(error, id)
    this.#onFailure(commandError(error), id)
  }

  #writeError(error: unknown, id: string | undefined): void {
    const { code, message } = commandError(error)
    this.#pipe.event('error', { code, message, id })
  }
}

const unfinished = (): TuttiError =>
  new TuttiError('ERR_TUTTI_FATE_UNKNOWN', 'this member left before the result came; the command may have taken effect')
