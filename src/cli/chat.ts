import { createInterface, type Interface } from 'node:readline'
import { PassThrough } from 'node:stream'
import { Command } from 'commander'
import {
  type DepartureReason,
  type ExclusionReason,
  type Group,
  join,
  type Member,
  type Message,
  type Order,
  TuttiError,
  type View,
  type ViewChange,
  type Waiting,
} from 'tutti'
import { abortable } from '../base/async.js'
import { listed } from '../base/prose.js'
import { watchForStall } from '../integrations/stall.js'
import { ChatAbsences, type MissedLines } from './chat-absences.js'
import { ChatPrompt } from './chat-prompt.js'
import { type ClientFlags, clientOption, joinOptionsWithClient } from './client-option.js'
import { addMemberOptions, faultsOption, openByDefault, partitionOption, partitionOptionsOf } from './member-options.js'
import { endProcess, onOutputError } from './output.js'
import { sendStallMsOf } from './send-stall.js'
import { NAME_STYLES, printable, type Style, styler } from './terminal.js'

interface ChatFlags extends ClientFlags {
  readonly order?: Order
  readonly partition?: 'majority' | 'continue'
  readonly faults?: string
}

const COMMANDS = {
  '/help': 'lists these commands',
  '/who': 'lists the members',
  '/quit': 'leaves, like Ctrl-C or Ctrl-D',
  '/reform': 'continues without members that are gone for good',
}
type ChatCommand = keyof typeof COMMANDS

const isCommand = (text: string): text is ChatCommand => Object.hasOwn(COMMANDS, text)

const COMMAND_LIKE = /^\/[a-z]+$/i

const HELP = [
  ...Object.entries(COMMANDS).map(([name, effect]) => `${name.padEnd(8)} ${effect}`),
  'To send a command as text, double its slash.',
]

const REFORM = 'If they are gone, type /reform.'
const AWAIT_SERVERS = 'The chat continues when its servers are back.'
const CONTINUE = 'A chat that is started with --partition continue needs no /reform.'

const DEPARTURES: Readonly<Record<DepartureReason, string>> = {
  graceful: '',
  excluded: ' (excluded: crashed, cut off or too slow)',
  removed: ' (removed)',
  unknown: ' (reason unknown)',
}

const EXCLUSIONS: Readonly<Record<ExclusionReason, string>> = {
  silent: 'the others did not hear you',
  'no-progress': 'you lost too many packets',
  slow: 'you read too slowly',
  paused: 'this process was paused',
  disk: 'your disk failed',
  outage: 'the others have left',
  version: 'someone runs a release of tutti that is too old',
  standby: 'the group has all its servers without you',
}

export function chatCommand(): Command {
  const command = new Command('chat')
    .description('chat with all members of a group on the local network')
    .argument('<group>', 'name of the group')
    .addHelpText(
      'after',
      `
Examples:
  tutti chat lobby --name alice
  tutti chat classroom --partition continue
  tutti chat lobby --name bob --order total --faults loss=0.2,delay=0..300ms

Type a line and press Enter, or type a command:
${HELP.map(line => `  ${line}`).join('\n')}`,
    )
  addMemberOptions(command)
    .addOption(clientOption())
    .option('--order <order>', 'order of the lines that this member sends: fifo (the usual default), causal or total')
    .addOption(partitionOption('majority'))
    .addOption(faultsOption())
  return command.action(async (groupName: string, flags: ChatFlags) => {
    const { order, partition, faults } = flags
    const stop = new AbortController()
    const abort = () => stop.abort(WANTED)
    process.on('SIGINT', abort).on('SIGTERM', abort).on('SIGHUP', abort)
    onOutputError(error => stop.abort(error))
    // Standard output joins its backlog into one write, which would hide the progress of a slow reader.
    const output = new PassThrough()
    output.pipe(process.stdout)
    let secretsDiffer = false
    // Node.js would print a warning into the line that the user is typing.
    if (IS_TERMINAL) process.removeAllListeners('warning')
    process.on('warning', warning => {
      secretsDiffer ||= (warning as NodeJS.ErrnoException).code === 'TUTTI_SECRET_MISMATCH'
      if (IS_TERMINAL) print(style('yellow', printable(warning.message)))
    })
    let group: Group
    try {
      if (process.stdout.isTTY)
        process.stdout.write(`${style('dim', `joining ${printable(groupName)} ... (/help lists the commands)`)}\n`)
      group = await join(groupName, {
        ...openByDefault(joinOptionsWithClient(flags)),
        order,
        ...partitionOptionsOf(partition, 'majority'),
        faults,
        signal: stop.signal,
        waiting: report,
      })
    } catch (error) {
      if (stop.signal.reason === WANTED && process.stdin.isTTY) return
      if (stop.signal.reason === WANTED) throw unsent('the command was interrupted before it had joined')
      throw stop.signal.aborted ? stop.signal.reason : error
    }
    try {
      const chat = new Chat(group, output, stop, flags)
      await chat.run()
      if (secretsDiffer && !chat.hadCompany)
        throw new TuttiError('ERR_TUTTI_LEFT', 'nobody received the input, because the secrets of the members differ')
      if (chat.unheardLines > 0 && !process.stdin.isTTY) {
        const lines = chat.unheardLines === 1 ? '1 line' : `${chat.unheardLines} lines`
        process.stderr.write(`nobody received ${lines}, because no other member was in the group\n`)
      }
    } finally {
      if (!stop.signal.aborted) onOutputError(endProcess)
      // Output that is never read would keep the process alive forever. After a signal, a slow reader must not either.
      const progress = () => (stop.signal.aborted ? 0 : output.writableLength)
      watchForStall(progress, READ_MS_MAX, () => process.exit())
    }
  })
}

const style = styler(process.stdout)
const IS_TERMINAL = process.stdout.isTTY === true && process.stdin.isTTY === true
/** Prints a line above the prompt, if there is one. */
let print = (text: string): void => void process.stdout.write(`${text}\n`)
const report = ({ remedy }: Waiting): void => print(style('dim', `waiting: ${printable(remedy)}`))
/** The abort reason when the user chooses to leave and nothing has failed. */
const WANTED = Symbol('wanted')
/** How long the remaining lines may make no progress once the input has ended, at least. */
const STALL_MS_MIN = 3_500
/** How long the process waits for a reader that reads nothing, after this member has left. */
const READ_MS_MAX = 2_000
/** With this much unread output, the member leaves messages unread, so that flow control slows their senders. */
const UNREAD_BYTES_MAX = 64 * 1_048_576

/** 'stopped': the chat was waiting for its next line. 'cut short': a line that it had read was not sent. */
type InputEnding = 'all sent' | 'stopped' | 'cut short'

const unsent = (why: string): TuttiError => new TuttiError('ERR_TUTTI_LEFT', `not all of the input was sent: ${why}`)

class Chat {
  /** Whether any view has had another member. */
  hadCompany = false
  /** The number of its own lines that were delivered in a view without others. */
  unheardLines = 0
  readonly #group: Group
  readonly #output: PassThrough
  /** Aborted when this member has to leave. */
  readonly #stop: AbortController
  readonly #lines: Interface
  readonly #prompt: ChatPrompt
  #isClosed = false
  #sentLines = 0
  #sendWatch: NodeJS.Timeout | undefined
  readonly #absences: ChatAbsences
  /** What to do while the others are missing. A client can only wait. */
  readonly #withoutQuorum: string
  /** In total order, the user's own lines appear at their place in that order, so that all screens match. */
  readonly #showsOwnLines: boolean

  constructor(group: Group, output: PassThrough, stop: AbortController, { order, client }: ChatFlags) {
    this.#absences = new ChatAbsences(group)
    const advice = group.internals.continuesApart ? REFORM : `${REFORM} ${CONTINUE}`
    this.#withoutQuorum = client ? AWAIT_SERVERS : advice
    this.#showsOwnLines = !IS_TERMINAL || order === 'total'
    this.#group = group
    this.#output = output
    this.#stop = stop
    this.#lines = createInterface({ input: process.stdin, output: IS_TERMINAL ? process.stdout : undefined })
    this.#prompt = new ChatPrompt(this.#lines)
    print = text => this.#print(text)
    this.#lines.setPrompt(`${this.#coloured(group.self)} `)
  }

  async run(): Promise<void> {
    const group = this.#group
    group.on('view', (view, change) => {
      this.#onView(view, change)
      for (const missed of this.#absences.onView(view, change)) this.#print(style('yellow', missedText(missed)))
    })
    group.on('message', message => this.#onMessage(message))
    group.on('rejoining', (_, reason) =>
      this.#print(style('yellow', `excluded, because ${EXCLUSIONS[reason]}; joining again`)),
    )
    // The chat says what each side has missed, so the group need not warn of it.
    group.on('merged', () => {})
    group.on('lost', () => this.#print(style('yellow', 'one of your lines may not have reached the others')))
    group.on('blocked', (reason, waiting) => {
      this.#note(`waiting for ${printable(waiting.join(', ')) || 'the group'}`)
      if (reason === 'no-quorum' && !group.internals.continuesApart) this.#note(this.#withoutQuorum)
    })
    group.on('error', error => this.#print(style('red', printable(error.message))))
    const fail = () => this.#stop.abort(new TuttiError('ERR_TUTTI_LEFT', 'this member has left the group'))
    group.on('left', fail)
    const { signal } = this.#stop
    signal.addEventListener('abort', () => this.#lines.close())
    this.#lines.once('SIGINT', () => this.#stop.abort(WANTED))
    this.#lines.once('close', () => {
      this.#isClosed = true
      // Lines that were already entered are still sent.
      const stallMs = sendStallMsOf(group, STALL_MS_MIN)
      const reason = `flow control delayed a line for ${stallMs / 1000} s`
      const giveUp = () => this.#stop.abort(new TuttiError('ERR_TUTTI_LEAVE_TIMEOUT', reason))
      this.#sendWatch = watchForStall(() => this.#sentLines + group.internals.progress, stallMs, giveUp)
    })
    if (IS_TERMINAL) this.#watchTyping()
    let ending: InputEnding = 'cut short'
    try {
      ending = await this.#sendLines(signal)
    } finally {
      this.#lines.close()
      clearInterval(this.#sendWatch)
      await group.off('left', fail).leave()
    }
    if (IS_TERMINAL) process.stdout.write('\n')
    const { reason } = signal
    if (reason instanceof Error) throw ending === 'all sent' ? reason : unsent(reason.message)
    if (ending === 'cut short' && !process.stdin.isTTY) throw unsent('the command was interrupted')
  }

  async #sendLines(signal: AbortSignal): Promise<InputEnding> {
    // Each line is sent before the next one is read, so a long pasted text stays in order and needs little memory.
    for await (const line of this.#lines) {
      if (signal.aborted) return 'cut short'
      const text = line.trim()
      if (text === '/quit') break
      if (this.#isMessage(text)) await this.#send(this.#unescaped(line), signal)
      else if (!IS_TERMINAL) this.#obey(text)
      if (signal.aborted) return 'cut short'
      this.#sentLines++
    }
    return signal.aborted ? 'stopped' : 'all sent'
  }

  /** Runs typed commands at once, even while earlier lines wait for the group. */
  #watchTyping(): void {
    if (this.#showsOwnLines) this.#prompt.hide(line => this.#isMessage(line.trim()))
    this.#lines.on('line', line => {
      const text = line.trim()
      if (!this.#isMessage(text)) this.#obey(text)
      if (!this.#isClosed) this.#lines.prompt()
    })
    this.#lines.prompt()
  }

  /** On a terminal, a mistyped command is not sent. Piped input is, because it may well be a path such as /var. */
  #isMessage(text: string): boolean {
    return text !== '' && !isCommand(text) && !(IS_TERMINAL && COMMAND_LIKE.test(text))
  }

  #unescaped(line: string): string {
    const rest = line.trim().slice(1)
    return line.trim().startsWith('//') && !this.#isMessage(rest) ? rest : line
  }

  #obey(text: string): void {
    if (text === '/help') this.#note(...HELP)
    else if (text === '/who') this.#note(...whoLines(this.#group))
    else if (text === '/quit') this.#lines.close()
    else if (text === '/reform') this.#reform()
    else if (text !== '') this.#print(style('red', `there is no command ${text}: see /help, or send it as /${text}`))
  }

  #onMessage(message: Message): void {
    if (this.#group.view.members.length === 1) this.unheardLines++
    if (message.from.incarnation === this.#group.self.incarnation && !this.#showsOwnLines) return
    const place = IS_TERMINAL && message.index !== undefined ? style('dim', `#${message.index} `) : ''
    this.#print(`${place}${this.#coloured(message.from)} ${printable(message.text())}`)
    if (this.#output.writableLength > UNREAD_BYTES_MAX) this.#output.once('drain', this.#group.events.pause())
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
      // The signal cannot cancel a partly sent message, so stop waiting for it after an abort.
      await abortable(this.#group.send(line, { signal }), signal)
      this.#absences.onSent(line)
    } catch (error) {
      if (!signal.aborted) throw error
    }
  }

  #onView(view: View, { joined, departures }: ViewChange): void {
    this.hadCompany ||= view.members.length > 1
    const isFirst = joined.some(member => member.incarnation === this.#group.self.incarnation)
    const { address, port } = this.#group.self.endpoint
    const place = IS_TERMINAL ? ` (at ${address}, port ${port})` : ''
    const names = (members: readonly Member[]) => members.map(member => printable(member.name)).join(', ')
    if (isFirst) return this.#note(`here: ${names(view.members)}${place}`)
    // A member that was restarted is in both lists.
    for (const [reason, why] of Object.entries(DEPARTURES)) {
      const left = departures.filter(departure => departure.reason === reason).map(({ member }) => member)
      if (left.length > 0) this.#note(`left: ${names(left)}${why}`)
    }
    if (joined.length > 0) this.#note(`joined: ${names(joined)}`)
  }

  #note(...lines: string[]): void {
    this.#print(lines.map(line => style('dim', line)).join('\n'))
  }

  /** Prints above the line that is being typed. */
  #print(text: string): void {
    // Drawing the prompt would reopen a closed interface.
    if (!IS_TERMINAL || this.#isClosed) this.#output.write(`${text}\n`)
    else this.#prompt.printAbove(text)
  }

  #coloured({ name, incarnation }: Member): string {
    const colour: Style = NAME_STYLES[Number.parseInt(incarnation.slice(0, 8), 16) % NAME_STYLES.length]
    return style(colour, `${printable(name)}:`)
  }
}

function missedText({ names, count, lines }: MissedLines): string {
  const which = count === 1 ? 'this line' : count === lines.length ? 'these lines' : `${count} lines`
  const head = `${listed(names)} may have missed ${which} of yours${count > lines.length ? '. The last ones are' : ''}:`
  return [head, ...lines.map(line => `  ${line}`)].map(printable).join('\n')
}

function whoLines({ view, self, internals }: Group): string[] {
  const { id, members } = view
  const rows = members.map(({ name, incarnation, endpoint: { address, port }, voter }) => {
    const notes = [`${address}, port ${port}`, incarnation === self.incarnation && 'you', !voter && 'no vote']
    return `  ${printable(name)} (${notes.filter(Boolean).join('; ')})`
  })
  const count = `${members.length} member${members.length > 1 ? 's' : ''}`
  return [`${count} in view ${id}${internals.reachesQuorum ? '' : ', without a quorum'}:`, ...rows]
}
