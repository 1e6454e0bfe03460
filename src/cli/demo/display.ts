import type { WriteStream } from 'node:tty'
import { columns } from '../../base/columns.js'
import { shortened, thousands, wrapped } from '../columns.js'
import { LiveBlock, type Style, styler } from '../terminal.js'
import type { DemoMember } from './member.js'
import type { Account, DemoProof } from './proof.js'
import { causeAt, type ViewLine } from './view-line.js'

export interface DemoFlags {
  readonly members: number
  readonly seconds: number
  readonly loss: number
  readonly json?: boolean
}

const TERMINAL_PERIOD_MS = 200
const PLAIN_PERIOD_MS = 1000
const NAME_CHARS_MAX = 16
const DIGEST_CHARS = 12

/**
 * The output of the demo, in lines of at most 80 characters. On a terminal it redraws a table in place, elsewhere it
 * prints one line a second, and with --json only one object at the end.
 */
export class DemoDisplay {
  readonly #members: readonly DemoMember[]
  readonly #flags: DemoFlags
  readonly #stream: WriteStream
  readonly #style: (style: Style, text: string) => string
  readonly #block: LiveBlock | null
  readonly #startedAtMs = performance.now()
  #timer: NodeJS.Timeout | undefined
  #shownView = 0
  /** Lines that are not written yet. */
  #news: string[] = []

  constructor(flags: DemoFlags, members: readonly DemoMember[], stream: WriteStream = process.stdout) {
    this.#flags = flags
    this.#members = members
    this.#stream = stream
    this.#style = styler(stream)
    this.#block = stream.isTTY ? new LiveBlock(stream) : null
  }

  start(): void {
    if (this.#flags.json) return
    const { members, loss } = this.#flags
    this.#write([
      ...wrapped(
        `${members} processes on this machine form a group, and each one sends messages to all the others. ` +
          `Each process loses ${percent(loss)} of the packets that it receives. ` +
          'All members must still deliver the same messages in the same order. ' +
          'Each member also writes the messages to a log on disk.',
      ),
      '',
      ...wrapped(
        'A view is the current list of members. A member in parentheses has just joined, and cannot vote on the ' +
          'next view yet. A member that stops answering is excluded from the next view.',
      ),
      '',
    ])
    this.#timer = setInterval(() => this.#tick(), this.#block === null ? PLAIN_PERIOD_MS : TERMINAL_PERIOD_MS)
  }

  /** Adds a line about something that the demo does to a member, after the views that preceded it. */
  event(sentence: string): void {
    this.#news.push(...this.#newViews(), ...this.#coloured('yellow', sentence, `${this.#time}  `))
  }

  stop(): void {
    clearInterval(this.#timer)
  }

  end(proof: DemoProof): void {
    this.stop()
    if (this.#flags.json) {
      this.#write([JSON.stringify(this.#result(proof))])
      return
    }
    this.#tick()
    this.#write(['', ...this.#table(proof), '', ...this.#verdict(proof)])
  }

  #write(lines: readonly string[]): void {
    this.#stream.write(lines.map(line => `${line}\n`).join(''))
  }

  #tick(): void {
    const news = [...this.#news.splice(0), ...this.#newViews()]
    if (this.#block !== null) this.#block.draw(this.#rows(), news)
    else this.#write([...news, ...this.#statusLine()])
  }

  /**
   * Returns the lines of the views that have not been shown yet. The newest view is held back until a member that knows
   * its cause has installed it.
   */
  #newViews(): string[] {
    const fresh = new Map<number, { view: ViewLine; cause: string | undefined }>()
    for (const { views } of this.#members)
      for (const [i, view] of views.entries())
        if (view.id > this.#shownView && fresh.get(view.id)?.cause === undefined)
          fresh.set(view.id, { view, cause: causeAt(views, i) })
    const shown = [...fresh.values()].sort((a, b) => a.view.id - b.view.id)
    // With `expect`, no member writes the views in which the group forms.
    if (this.#shownView === 0 && shown.length > 0) shown[0].cause ??= 'the first members found each other'
    if (shown.at(-1)?.cause === undefined) shown.pop()
    this.#shownView = shown.at(-1)?.view.id ?? this.#shownView
    return shown.flatMap(({ view, cause }) => this.#viewLines(view, cause))
  }

  #viewLines({ id, members }: ViewLine, cause: string | undefined): string[] {
    const label = `view ${id}`
    const lead = `${this.#time}  ${label}: `
    const names = members.map(({ name, voter }) => (voter ? name : `(${name})`)).join(' ')
    const [first, ...rest] = wrapped(names, lead)
    const why = cause === undefined ? [] : wrapped(`because ${cause}`, ' '.repeat(lead.length))
    return [first.replace(label, this.#style('cyan', label)), ...rest, ...why]
  }

  get #time(): string {
    return `${((performance.now() - this.#startedAtMs) / 1000).toFixed(1).padStart(5)} s`
  }

  #statusLine(): string[] {
    const { sent, delivered, repairs } = this.#sums()
    if (sent === 0) return []
    const counts = `sent ${thousands(sent)}, delivered ${thousands(delivered)}, packets resent ${thousands(repairs)}`
    return wrapped(counts, `${this.#time}  `)
  }

  #rows(): string[] {
    const cells = this.#members.map(member => {
      const { name, view, sent, deliveredCount, stats } = member
      const place = view === undefined ? 'joining' : `view ${view.id}`
      const state = member.isKilled ? 'killed' : member.hasLeft ? 'left' : place
      const counts = [sent, deliveredCount, stats?.nacksSent ?? 0, stats?.repairsSent ?? 0]
      return [shortened(name, NAME_CHARS_MAX), state, ...counts.map(thousands)]
    })
    const [head, ...rows] = columns([[this.#time, '', 'sent', 'delivered', 'NACKs', 'resent'], ...cells])
    return ['', this.#style('dim', head), ...rows, this.#style('dim', 'NACKs: requests for lost packets')]
  }

  /** One row for each view and digest. A view with several digests is a failure. */
  #table({ views }: DemoProof): string[] {
    const rows = [...views].flatMap(([id, accounts]) =>
      [...byDigest(accounts)].map(([digest, members]) => ({
        cells: [id, thousands(accounts.get(members[0])!.count), digest.slice(0, DIGEST_CHARS)],
        // List a member that was killed and restarted only once.
        names: [...new Set(members.map(({ name }) => name))].join(' '),
      })),
    )
    const [head, ...lines] = columns([['view', 'messages', 'digest'], ...rows.map(({ cells }) => cells)])
    return [
      ...wrapped('Each member has a digest (a hash) of the messages that it delivered in each view, in their order:'),
      this.#style('bold', `${head}  members with this digest`),
      ...lines.flatMap((line, i) => wrapped(rows[i].names, `${line}  `)),
    ]
  }

  #verdict({ sent, lost, faults }: DemoProof): string[] {
    if (faults.length > 0) return [...faults, 'FAILED'].flatMap(line => this.#coloured('red', line))
    const { nacks, repairs } = this.#sums()
    const loss =
      `${percent(this.#flags.loss)} of all packets were lost on purpose. The members sent ${thousands(nacks)} ` +
      `requests for lost packets (NACKs) and resent ${thousands(repairs)} packets.`
    const died = `${thousands(lost)} messages were lost because their sender failed. No member delivered them.`
    const delivered =
      'Digests are equal. While they were in the group, all members delivered the same ' +
      `${thousands(sent - lost)} messages in the same order, each message exactly once.`
    return [
      ...wrapped(loss),
      ...(lost > 0 ? wrapped(died) : []),
      ...this.#returned(),
      ...this.#coloured('green', delivered),
    ]
  }

  /** A sentence for each member that was killed and has returned. */
  #returned(): string[] {
    const killed = new Set(this.#members.filter(({ isKilled }) => isKilled).map(({ name }) => name))
    const returned = this.#members.filter(({ name, isKilled }) => !isKilled && killed.has(name))
    return returned.flatMap(({ name, recovered }) =>
      wrapped(`${name} was killed. After its restart, it replayed all ${thousands(recovered)} earlier messages.`),
    )
  }

  #coloured(style: Style, text: string, lead?: string): string[] {
    return wrapped(text, lead).map(line => this.#style(style, line))
  }

  #result({ views, sequences, sent, lost, faults }: DemoProof): object {
    const accounts = [...views].map(([id, members]) => ({
      id,
      members: Object.fromEntries([...members].map(([{ name }, account]) => [name, account])),
    }))
    const total = [...sequences].map(([{ name }, stretch]) => ({ name, ...stretch }))
    return { equal: faults.length === 0, faults, ...this.#sums(), sent, lost, views: accounts, total }
  }

  #sums() {
    const sum = (count: (member: DemoMember) => number) => this.#members.reduce((n, member) => n + count(member), 0)
    return {
      sent: sum(member => member.sent),
      delivered: sum(member => member.deliveredCount),
      nacks: sum(member => member.stats?.nacksSent ?? 0),
      repairs: sum(member => member.stats?.repairsSent ?? 0),
    }
  }
}

function byDigest(accounts: ReadonlyMap<DemoMember, Account>): Map<string, DemoMember[]> {
  const members = new Map<string, DemoMember[]>()
  for (const [member, { digest }] of accounts) members.set(digest, [...(members.get(digest) ?? []), member])
  return members
}

function percent(share: number): string {
  return `${Number((share * 100).toFixed(1))} %`
}
