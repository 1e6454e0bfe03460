import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { type Line, PipeProcess } from '../../cli/pipe-process.js'
import type { Host } from './host.js'

export interface MemberOptions {
  readonly group?: string
  /** A command that starts the member, for example with fewer rights. */
  readonly through?: readonly string[]
}

/** How long an expected event may take. A correct run needs a fraction of it, unless the machine is busy. */
export const PATIENCE_SECONDS = 30

/** Starts a member that uses only Node's own sockets. */
export const WITHOUT_KOFFI = ['env', 'NODE_OPTIONS=--no-addons']

const PROGRAMS = fileURLToPath(new URL('../field/programs/', import.meta.url))
export const MAIN = fileURLToPath(new URL('../../../dist/src/cli/main.js', import.meta.url))
const SEND_AGAIN_MS = 1_000
const REASON_CHARS_MAX = 200
let tokens = 0

/** A process on a host of the lab that writes events as `tutti pipe` does. */
export class Member extends PipeProcess {
  /**
   * Starts `tutti pipe`.
   * @param id  distinguishes processes with the same name
   */
  static pipe(
    host: Pick<Host, 'launcher'>,
    name: string,
    args: readonly string[],
    options: MemberOptions,
    id: string,
  ): Member {
    const { group = 'lab', through = [] } = options
    return new Member(name, [group, ...args, ...openFlags([...args, ...through])], [...host.launcher, ...through], id)
  }

  /** Starts `tutti pipe` without `--name`. */
  static unnamed(host: Host, name: string, through: readonly string[] = []): Member {
    return Member.command(host, name, [...through, process.execPath, MAIN, 'pipe', 'lab', ...openFlags(through)])
  }

  /** Starts another command. */
  static command(host: Host, name: string, command: readonly string[]): Member {
    // `sh` runs the words of the command, and ignores the arguments for `tutti pipe` that follow them.
    return new Member(name, [], [...host.launcher, 'sh', '-c', `exec ${command.map(quoted).join(' ')}`])
  }

  /** Starts a program of the folder `programs`. Its argument is JSON. */
  static program(host: Host, name: string, file: string, options: object, through: readonly string[]): Member {
    return Member.command(host, name, [
      ...through,
      process.execPath,
      PROGRAMS + file,
      JSON.stringify({ name, ...options }),
    ])
  }

  get view(): Line | undefined {
    return this.of('view').at(-1)
  }

  /** Names of the members in the newest view. */
  get names(): string[] {
    return (this.view?.members ?? []).map(({ name }: Line) => name)
  }

  hasDelivered(data: string): boolean {
    return this.of('message').some(message => message.data === data)
  }

  /** Resolves when the condition holds. Fails with a reason if the process ends or the time is over. */
  async eventually(
    what: string,
    condition: (member: Member) => boolean | undefined,
    seconds = PATIENCE_SECONDS,
  ): Promise<void> {
    const late = new AbortController()
    const holds = this.until(() => late.signal.aborted || condition(this) === true).then(() => !late.signal.aborted)
    const timeout = delay(seconds * 1000, false, { signal: late.signal }).catch(() => false)
    const isRight = await Promise.race([holds, timeout]).finally(() => late.abort())
    if (!isRight) throw new Error(`${this.name} ${what}: not within ${seconds} s; ${this.state}`)
  }

  /** Resolves when the member has a view. */
  async enters(): Promise<void> {
    await this.eventually('has a view', ({ view }) => view !== undefined)
  }

  async sees(size: number): Promise<void> {
    await this.eventually(`sees ${size} members`, ({ names }) => names.length === size)
  }

  /** Resolves when all members of the view may vote, so that a quorum remains if one of three is killed. */
  async seesVoters(): Promise<void> {
    const isVoter = ({ voter }: Line) => voter
    await this.eventually('sees only voters', ({ view }) => view?.members.every(isVoter))
  }

  async deliversInAll(count: number, seconds = PATIENCE_SECONDS): Promise<void> {
    await this.eventually(`delivers ${count} messages in all`, () => this.of('message').length >= count, seconds)
  }

  async delivers(data: string): Promise<void> {
    await this.eventually(`delivers ${JSON.stringify(data.slice(0, 20))}`, () => this.hasDelivered(data))
  }

  /** Resolves when an event `error` or `waiting` matches. */
  async reports(pattern: RegExp): Promise<void> {
    await this.eventually(`reports ${pattern}`, () =>
      [...this.of('error'), ...this.of('waiting')].some(event => pattern.test(JSON.stringify(event))),
    )
  }

  /** Sends a message every second until another member has delivered one, because a change of the view may discard the first ones. */
  async reaches(receiver: Member): Promise<void> {
    const token = `from ${this.name} to ${receiver.name} ${++tokens}`
    let attempts = 0
    const send = () => this.command({ op: 'send', data: `${token}.${++attempts}` })
    const timer = setInterval(send, SEND_AGAIN_MS)
    send()
    const hasArrived = () => receiver.of('message').some(({ data }) => data.startsWith(`${token}.`))
    await receiver.eventually(`receives ${this.name}`, hasArrived).finally(() => clearInterval(timer))
  }

  /** Resolves to the exit code. */
  async ends(seconds = PATIENCE_SECONDS): Promise<number | null> {
    const late = new AbortController()
    const timeout = delay(seconds * 1000, 'late', { signal: late.signal }).catch(() => 'late')
    const code = await Promise.race([this.ended, timeout]).finally(() => late.abort())
    if (typeof code === 'string') throw new Error(`${this.name} does not end within ${seconds} s`)
    return code
  }

  /** The newest view, the number of events by kind, and the last problem, in one line. */
  get state(): string {
    const kinds = [...new Set(this.events.map(({ event }) => event))].filter(kind => kind !== 'view')
    const counts = kinds.map(kind => `${this.of(kind).length} ${kind}`)
    const problem = this.events.findLast(({ event }) => ['error', 'waiting', 'blocked'].includes(event))
    const last = problem === undefined ? '' : `; ${JSON.stringify(problem)}`
    const log = this.stderr === '' ? '' : `; ${this.stderr.trim()}`
    return `${this.name} [${this.names}] ${counts.join(', ')}${shortened(last)}${shortened(log)}`
  }
}

/**
 * The members of a lab span hosts. They do so without a secret, unless the command or the environment has one. Unless
 * they state a size, they accept the risk of a group without one.
 */
function openFlags(words: readonly string[]): string[] {
  const hasSecret = words.some(word => word === '--secret-file' || word.startsWith('TUTTI_SECRET='))
  const hasSize = words.some(word => ['--servers', '--quorum-min', '--client', '--members', '--key'].includes(word))
  return [
    ...(hasSecret || process.env.TUTTI_SECRET !== undefined ? [] : ['--no-secret']),
    ...(hasSize ? [] : ['--quorum-min', '1']),
  ]
}

const quoted = (word: string): string => `'${word.replaceAll("'", `'\\''`)}'`
const shortened = (text: string): string => text.replaceAll('\n', ' ').slice(0, REASON_CHARS_MAX)
