import { clearScreenDown, createInterface, cursorTo, type Interface, moveCursor } from 'node:readline'
import { Command } from 'commander'
import { type Group, join, type Member, TuttiError, type View, type ViewChange, type Waiting } from 'tutti'
import { addMemberOptions, joinOptionsOf, type MemberFlags } from './member-options.js'
import { NAME_STYLES, printable, type Style, styler } from './terminal.js'

export function chatCommand(): Command {
  const command = new Command('chat')
    .description('chat with all members of a group on the local network')
    .argument('<group>', 'name of the group')
    .addHelpText(
      'after',
      `
Example:
  tutti chat lobby --name alice

Type a line and press Enter. Ctrl-C or Ctrl-D leaves. If the others are gone for
good, /reform continues without them.`,
    )
  return addMemberOptions(command).action(async (groupName: string, flags: MemberFlags) => {
    const stop = new AbortController()
    const abort = () => stop.abort(WANTED)
    process.on('SIGINT', abort).on('SIGTERM', abort).on('SIGHUP', abort)
    process.stdout.on('error', error => stop.abort(error))
    let secretsDiffer = false
    process.on('warning', warning => {
      secretsDiffer ||= (warning as NodeJS.ErrnoException).code === 'TUTTI_SECRET_MISMATCH'
    })
    let group: Group
    try {
      if (process.stdout.isTTY) process.stdout.write(`${style('dim', `joining ${printable(groupName)} ...`)}\n`)
      group = await join(groupName, { ...joinOptionsOf(flags), signal: stop.signal, waiting: report })
    } catch (error) {
      if (stop.signal.reason === WANTED) return
      throw stop.signal.aborted ? stop.signal.reason : error
    }
    try {
      const chat = new Chat(group, stop)
      await chat.run()
      if (secretsDiffer && !chat.hadCompany)
        throw new TuttiError('ERR_TUTTI_LEFT', 'nobody received the input, because the secrets of the members differ')
    } finally {
      // Output that is never read would keep the process alive forever.
      setTimeout(() => process.exit(), READ_MS_MAX).unref()
    }
  })
}

const style = styler(process.stdout)
/** Prints a line above the prompt, if there is one. */
let print = (text: string): void => void process.stdout.write(`${text}\n`)
const report = ({ remedy }: Waiting): void => print(style('dim', `waiting: ${printable(remedy)}`))
/** The reason to stop if the user wants to leave and nothing has failed. */
const WANTED = Symbol('wanted')
/** How long each remaining line may wait for flow control after the input has ended. */
const SEND_MS_MAX = 3_500
/** How long the process waits for the reader of its output after this member has left. */
const READ_MS_MAX = 2_000

class Chat {
  /** Whether any view has had another member. */
  hadCompany = false
  readonly #group: Group
  /** Aborted when this member has to leave. */
  readonly #stop: AbortController
  readonly #stopped: Promise<void>
  readonly #lines: Interface
  #isClosed = false
  #patience: NodeJS.Timeout | undefined
  readonly #isTerminal = process.stdout.isTTY === true && process.stdin.isTTY === true

  constructor(group: Group, stop: AbortController) {
    this.#group = group
    this.#stop = stop
    this.#stopped = new Promise(resolve => stop.signal.addEventListener('abort', () => resolve()))
    this.#lines = createInterface({ input: process.stdin, output: this.#isTerminal ? process.stdout : undefined })
    print = text => this.#print(text)
    this.#lines.setPrompt(`${this.#coloured(group.self)} `)
  }

  async run(): Promise<void> {
    const group = this.#group
    group.on('view', (view, change) => this.#viewChanged(view, change))
    // The user's own lines are already on the terminal.
    group.on('message', message => {
      if (message.from.incarnation === group.self.incarnation && this.#isTerminal) return
      this.#print(`${this.#coloured(message.from)} ${printable(message.text())}`)
    })
    group.on('blocked', (_reason, waiting) =>
      this.#print(style('dim', `waiting for ${printable(waiting.join(', ')) || 'the group'}`)),
    )
    group.on('error', error => this.#print(style('red', printable(error.message))))
    const { signal } = this.#stop
    signal.addEventListener('abort', () => this.#lines.close())
    this.#lines.once('SIGINT', () => this.#stop.abort(WANTED))
    this.#lines.once('close', () => {
      this.#isClosed = true
      // Lines that were entered before are still sent. The timer starts again for each of them.
      const reason = `flow control held a line back for ${SEND_MS_MAX / 1000} s`
      const giveUp = () => this.#stop.abort(new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', reason))
      this.#patience = setTimeout(giveUp, SEND_MS_MAX).unref()
    })
    if (this.#isTerminal) this.#lines.prompt()
    let isAllSent = false
    try {
      isAllSent = await this.#sendLines(signal)
    } finally {
      clearTimeout(this.#patience)
      this.#lines.close()
      await group.leave()
    }
    if (this.#isTerminal) process.stdout.write('\n')
    const { reason } = signal
    if (!(reason instanceof Error)) return
    throw isAllSent ? reason : new TuttiError('ERR_TUTTI_LEFT', `not all of the input was sent: ${reason.message}`)
  }

  /** Returns whether all of the input was sent. */
  async #sendLines(signal: AbortSignal): Promise<boolean> {
    // Each line is sent before the next one is read, so a long pasted text stays in order and needs little memory.
    for await (const line of this.#lines) {
      if (signal.aborted) return false
      // The signal may not cancel a message that is sent in part, so the loop does not wait for it after an abort.
      if (line.trim() === '/reform') this.#reform()
      else if (line.trim() !== '') await Promise.race([this.#send(line, signal), this.#stopped])
      if (signal.aborted) return false
      this.#patience?.refresh()
      if (this.#isTerminal && !this.#isClosed) this.#lines.prompt()
    }
    return !signal.aborted
  }

  /** Continues without the missing members. */
  #reform(): void {
    try {
      this.#group.reform()
    } catch (error) {
      this.#print(style('red', (error as Error).message))
    }
  }

  async #send(line: string, signal: AbortSignal): Promise<void> {
    try {
      await this.#group.send(line, { signal })
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  #viewChanged(view: View, { joined, left }: ViewChange): void {
    this.hadCompany ||= view.members.length > 1
    const isFirst = joined.some(member => member.incarnation === this.#group.self.incarnation)
    const { address, port } = this.#group.self.endpoint
    const place = this.#isTerminal ? ` (at ${address}, port ${port})` : ''
    const names = (members: readonly Member[]) => members.map(member => printable(member.name)).join(', ')
    if (isFirst) this.#print(style('dim', `here: ${names(view.members)}${place}`))
    else {
      if (joined.length > 0) this.#print(style('dim', `joined: ${names(joined)}`))
      if (left.length > 0) this.#print(style('dim', `left: ${names(left)}`))
    }
  }

  /** Prints above the line that is being typed. */
  #print(text: string): void {
    // `prompt` would open a closed interface again.
    if (!this.#isTerminal || this.#isClosed) {
      process.stdout.write(`${text}\n`)
      return
    }
    const { rows } = this.#lines.getCursorPos()
    moveCursor(process.stdout, 0, -rows)
    cursorTo(process.stdout, 0)
    clearScreenDown(process.stdout)
    process.stdout.write(`${text}\n`)
    this.#lines.prompt(true)
  }

  #coloured({ name, incarnation }: Member): string {
    const colour: Style = NAME_STYLES[Number.parseInt(incarnation.slice(0, 8), 16) % NAME_STYLES.length]
    return style(colour, `${printable(name)}:`)
  }
}
