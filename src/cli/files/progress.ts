import { shortened } from '../columns.js'
import { report } from '../exit.js'
import { onOutputError } from '../output.js'
import { rateText } from '../rates.js'
import { LiveBlock, printable } from '../terminal.js'

/** Something that takes a while. */
export interface Task {
  readonly label: string
  /** The size in bytes, if it is known. */
  readonly size: number | undefined
  /** Returns the number of bytes done so far. */
  bytes(): number
}

const REDRAW_MS = 200
/** The interval without a terminal, where each report adds a line to some log. */
const LOG_MS = 5_000
const LABEL_CHARS_MAX = 24
const BAR_CHARS = 10
const LINES_MAX = 10
/** Beyond this much unread output, lines are left out. Waiting for the reader would hold up the other members. */
export const UNREAD_BYTES_MAX = 16_777_216

/** The output of a transfer command: progress and problems on standard error, results on standard output. */
export class TransferProgress {
  /** The running tasks, with their start times. */
  readonly #tasks = new Map<Task, number>()
  readonly #block = process.stderr.isTTY && process.env.TERM !== 'dumb' ? new LiveBlock(process.stderr) : undefined
  /** The outputs whose last line was left out. */
  readonly #overrun = new Set<NodeJS.WriteStream>()
  #timer: NodeJS.Timeout | undefined

  constructor() {
    // A transfer outlives its output. A reader that has gone wanted no more results, but a full disk has lost some.
    onOutputError(error => {
      if (error.code === 'EPIPE') return
      process.exitCode = report(error)
      onOutputError(() => {})
    })
  }

  /** Shows the task until `work` settles. */
  async during<T>(task: Task, work: Promise<T>): Promise<T> {
    this.#tasks.set(task, performance.now())
    this.#timer ??= setInterval(() => this.#show(), this.#block ? REDRAW_MS : LOG_MS)
    try {
      return await work
    } finally {
      this.#tasks.delete(task)
      if (this.#tasks.size === 0) {
        clearInterval(this.#timer)
        this.#timer = undefined
        this.#block?.draw([])
      }
    }
  }

  result(line: string): void {
    this.#write(process.stdout, line)
  }

  notice(line: string): void {
    this.#write(process.stderr, `tutti: ${line}`)
  }

  #write(stream: NodeJS.WriteStream, line: string): void {
    this.#block?.draw([])
    if (stream.writableLength < UNREAD_BYTES_MAX) {
      this.#overrun.delete(stream)
      stream.write(`${printable(line)}\n`)
    } else if (!this.#overrun.has(stream)) {
      this.#overrun.add(stream)
      process.stderr.write('tutti: lines are left out, because the output is not being read\n')
    }
  }

  #show(): void {
    const lines = [...this.#tasks]
      .slice(0, LINES_MAX)
      .map(([task, startMs]) => progressLine(task, performance.now() - startMs))
    if (this.#block) this.#block.draw(lines)
    else for (const line of lines) this.#write(process.stderr, line)
  }
}

/** `image.iso  [####      ] 45% of 200 MB  11.5 MB/s  10 s left` */
export function progressLine(task: Task, elapsedMs: number): string {
  const { size } = task
  const bytes = task.bytes()
  const label = shortened(printable(task.label), LABEL_CHARS_MAX)
  const rate = (1_000 * bytes) / Math.max(elapsedMs, 1)
  if (!size) return `${label}  ${rateText(bytes)}  ${rateText(rate)}/s`
  const share = Math.min(1, bytes / size)
  const bar = `[${'#'.repeat(Math.floor(share * BAR_CHARS)).padEnd(BAR_CHARS)}] ${Math.floor(100 * share)}%`
  const left = bytes > 0 && share < 1 ? `  ${durationText(Math.ceil((size - bytes) / rate))} left` : ''
  return `${label}  ${bar} of ${rateText(size)}  ${rateText(rate)}/s${left}`
}

const durationText = (seconds: number): string => (seconds < 120 ? `${seconds} s` : `${Math.round(seconds / 60)} min`)
