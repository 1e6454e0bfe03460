import { Worker } from 'node:worker_threads'
import { NOTHING } from '../../base/async.js'
import { BACKLOG_BYTES, CHECKED_BYTES, type FileLoss } from '../../log/disk.js'
import type { FileCalls, PathCheck, PlainCalls, WriteOutcome } from './file-calls.js'

/** Holds the largest block of small records. Longer writes take several trips, and others can go between. */
const SHARED_BYTES = 1_179_648

/**
 * The thread's program. It is a text, because a bundler would leave a file behind, and may rewrite a function. It
 * answers once when it is ready, and then once for each call.
 */
const PROGRAM = `
const fs = require('node:fs')
const { parentPort, workerData: shared } = require('node:worker_threads')

function attempt(call, args) {
  try {
    return [call(...args)]
  } catch (error) {
    return [undefined, { ...error, message: error.message }]
  }
}

const header = Buffer.alloc(${CHECKED_BYTES})

function lossOf(fd, [path, bytes, headerAt]) {
  try {
    fs.readSync(fd, header.fill(0), 0, header.length, headerAt)
    if (fs.statSync(path).size < bytes || header.every(byte => byte === 0)) return 'truncated or replaced'
  } catch ({ code }) {
    if (code === 'ENOENT' || code === 'ENOTDIR') return 'deleted'
  }
}

const calls = {
  fdatasync(fd, check) {
    fs.fdatasyncSync(fd)
    return check && lossOf(fd, check)
  },
  read(fd, length, at) {
    const bytes = Buffer.allocUnsafeSlow(length)
    return bytes.subarray(0, fs.readSync(fd, bytes, 0, length, at))
  },
  write(fd, length, at, check) {
    const bytes = fs.writeSync(fd, shared, 0, length, at)
    return [bytes, check && bytes === length ? attempt(calls.fdatasync, [fd, check]) : undefined]
  },
  // Freeing a large file takes long, and happens when its last descriptor closes. Nobody has to wait for that.
  unlink(path) {
    const isLarge = process.platform !== 'win32' && fs.lstatSync(path).size > 16 << 20
    const [fd] = isLarge ? attempt(fs.openSync, [path, 'r']) : []
    try {
      fs.unlinkSync(path)
    } finally {
      if (fd !== undefined) fs.close(fd, () => {})
    }
  },
}

parentPort.on('message', ([name, ...args]) => {
  const answer = attempt(calls[name] ?? fs[name + 'Sync'], args)
  parentPort.postMessage(answer, answer[0]?.buffer && [answer[0].buffer])
})
parentPort.postMessage([])
`

/** An error would lose its `code` on the way between threads. */
type Failure = { readonly message: string }
type Answer<Result = unknown> = readonly [result: Result, failure?: Failure]
type WriteAnswer = readonly [bytes: number, sync?: Answer<FileLoss | undefined>]

const errorOf = ({ message, ...fields }: Failure): Error => Object.assign(new Error(message), fields)

/**
 * Makes the calls of one log on a thread of its own, in their order. Logs do not share a thread, because a disk that
 * hangs would stop them all. As with Node's pool, only a call that is under way keeps the process alive.
 */
export class FileThread implements FileCalls {
  readonly #shared = Buffer.from(new SharedArrayBuffer(SHARED_BYTES))
  readonly #worker: Worker
  readonly #answers: PromiseWithResolvers<unknown>[] = []
  /** The writes that wait for the shared memory; undefined while that is free. */
  #waiting: (() => void)[] | undefined
  #failure: Error | undefined
  /** A second thread for syncs, which starts once a long write has had to wait for one. */
  #syncThread: Promise<FileThread | undefined> | undefined
  #syncs = 0

  /** Undefined if the runtime or the system refuses a thread. */
  static async start(): Promise<FileThread | undefined> {
    try {
      const thread = new FileThread()
      await thread.#nextAnswer()
      return thread
    } catch {
      return undefined
    }
  }

  private constructor() {
    this.#worker = new Worker(PROGRAM, {
      eval: true,
      name: 'tutti log',
      workerData: this.#shared,
      // The thread loads none of the application's preloads and agents, and leaves its standard streams alone.
      execArgv: [],
      env: {},
      stdout: true,
      stderr: true,
      resourceLimits: { maxYoungGenerationSizeMb: 1, codeRangeSizeMb: 8 },
    })
    this.#worker.on('message', answer => this.#onAnswer(answer))
    this.#worker.on('error', (error: Error) => this.#fail(error))
    this.#worker.on('exit', () => this.#fail(new Error("the log's thread has ended")))
  }

  call<Result>(name: keyof PlainCalls | 'read' | 'write' | 'fdatasync', ...args: unknown[]): Promise<Result> {
    if (this.#failure !== undefined) return Promise.reject(this.#failure)
    this.#worker.postMessage([name, ...args])
    return this.#nextAnswer() as Promise<Result>
  }

  async read(fd: number, length: number, at: number): Promise<Buffer> {
    const bytes = await this.call<Uint8Array>('read', fd, length, at)
    return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
  }

  async sync(fd: number, check?: PathCheck): Promise<FileLoss | undefined> {
    this.#syncs++
    try {
      return await ((this.#syncThread && (await this.#syncThread)) ?? this).call('fdatasync', fd, check)
    } finally {
      this.#syncs--
    }
  }

  write(fd: number, pieces: readonly Uint8Array[], at: number, check?: PathCheck): Promise<WriteOutcome> {
    return this.#withMemory(async () => {
      let length = 0
      const isWhole = pieces.every(piece => {
        const part = length + piece.length > SHARED_BYTES ? piece.subarray(0, SHARED_BYTES - length) : piece
        // `set` and `copy` write shared memory byte by byte, unless both sides are aligned alike.
        if (part.length > 0) this.#shared.fill(part, length, length + part.length)
        length += part.length
        return part === piece
      })
      if (this.#syncs > 0 && length >= BACKLOG_BYTES && !this.#failure) this.#syncThread ??= FileThread.start()
      const [bytes, sync] = await this.call<WriteAnswer>('write', fd, length, at, isWhole ? check : undefined)
      return { bytes, sync: sync && { loss: sync[0], error: sync[1] && errorOf(sync[1]) } }
    })
  }

  async end(): Promise<void> {
    await this.#answers.at(-1)?.promise.catch(NOTHING)
    this.#failure ??= new Error('the log is closed')
    await this.#worker.terminate()
    await (await this.#syncThread)?.end()
  }

  async #withMemory<Result>(use: () => Promise<Result>): Promise<Result> {
    if (this.#waiting === undefined) this.#waiting = []
    else await new Promise<void>(resolve => this.#waiting!.push(resolve))
    try {
      return await use()
    } finally {
      const next = this.#waiting.shift()
      if (next === undefined) this.#waiting = undefined
      else next()
    }
  }

  #nextAnswer(): Promise<unknown> {
    const answer = Promise.withResolvers<unknown>()
    if (this.#answers.push(answer) === 1) this.#worker.ref()
    return answer.promise
  }

  #onAnswer([result, failure]: Answer): void {
    if (this.#failure !== undefined) return
    const { resolve, reject } = this.#answers.shift()!
    if (this.#answers.length === 0) this.#worker.unref()
    if (failure === undefined) resolve(result)
    else reject(errorOf(failure))
  }

  #fail(error: Error): void {
    this.#failure ??= error
    for (const { reject } of this.#answers.splice(0)) reject(this.#failure)
  }
}
