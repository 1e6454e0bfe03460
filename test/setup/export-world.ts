import { type JoinOptions, openGroup } from 'tutti'
import { type Export, exportTo } from 'tutti/export'
import { TestStream } from './test-stream.js'
import { World } from './world.js'

export const CURRENT = { openGroup, exportTo }
export const CLIENT = { voter: false, log: undefined }
/** A backlog has room for ten of the messages that `send` sends. */
const BACKLOG = { backlogBytesMax: 10_000 }

/** Servers with logs that export the channel `orders`. */
export class ExportWorld extends World {
  readonly stream: TestStream
  /** By name: the export of its last process. */
  readonly exports: Record<string, Export> = {}
  /** As `name CODE: text`. */
  readonly failures: string[] = []
  /** The numbers of the messages whose `send` has resolved. */
  readonly sent: number[] = []
  #next = 0

  constructor(seed: number, options: JoinOptions = {}) {
    super({ seed }, { servers: 3, log: { dir: 'log', sync: 'never' }, ...options })
    this.stream = new TestStream(this, seed)
  }

  /** The numbers of the messages in the stream. */
  get stored(): number[] {
    return this.stream.texts.map(Number)
  }

  /** Starts members, which are senior in this order if the group runs, and waits for their exports. */
  async startAll(names: string, options: JoinOptions = {}, release = CURRENT): Promise<void> {
    const opened: Promise<void>[] = []
    for (const name of names) {
      opened.push(this.spawn(name, options, release.openGroup).then(() => this.open(name, release)))
      await this.run(500)
    }
    await this.until(Promise.all(opened))
  }

  open(name: string, release = CURRENT): Promise<void> {
    const own = release.exportTo(this.groups[name].channel('orders'), this.stream, BACKLOG)
    this.exports[name] = own.on('failed', error => this.failures.push(`${name} ${error.code}: ${error.message}`))
    return own.ready
  }

  /** Sends durable messages. */
  async send(name: string, count: number): Promise<void> {
    const numbers = Array.from({ length: count }, () => this.#next++)
    const orders = this.groups[name].channel('orders')
    await this.until(Promise.all(numbers.map(number => orders.send(textOf(number), { durable: true }))))
    this.sent.push(...numbers)
  }

  /** The stream goes down, and the writer waits for it with one message. */
  async stall(): Promise<void> {
    this.stream.isDown = true
    await this.send('a', 1)
    await this.run(100)
  }

  async checkpoint(): Promise<void> {
    await this.run(100)
    for (const group of Object.values(this.groups)) if (group.self.voter) await this.until(group.checkpoint())
  }

  /** Trims all messages so far. That takes two checkpoints, with a segment of other messages before each. */
  async trim(): Promise<void> {
    const other = this.groups.a.channel('other')
    for (let i = 0; i < 2; i++) {
      await this.until(Promise.all(Array.from({ length: 30 }, () => other.send(new Uint8Array(10_000)))))
      await this.checkpoint()
    }
  }

  /** Brings the stream back. Resolves to `flushed` or the code of the error, for each of these members. */
  recover(names: string): Promise<string[]> {
    this.stream.isDown = false
    const flush = (name: string) => this.exports[name].flush().then(() => 'flushed')
    return this.until(Promise.all([...names].map(name => flush(name).catch(({ code }) => code))))
  }
}

export const textOf = (number: number): string => `${number}`.padEnd(800)
