import { EventEmitter } from 'node:events'
import { type Channel, type Group, type Message, type Replica, TuttiError } from 'tutti'
import {
  apply,
  type Drawing,
  emptyDrawing,
  has,
  isDrawing,
  isId,
  isLine,
  isRecord,
  isUpdate,
  isWhole,
  type LineStyle,
  lacks,
  merge,
  type PageNumbers,
  type Update,
} from './drawing.js'

/** A part of a stroke that is still being drawn. */
export interface Live extends LineStyle {
  readonly by: string
  /** The number that the stroke will have. */
  readonly n: number
  /** The number of coordinates before this part. 0 starts the stroke over. */
  readonly at: number
}

/** An open page, and its user. */
export interface Person {
  readonly id: string
  readonly name: string
}

/** News for the pages of this member. */
export type News =
  | { readonly drawing: { readonly strokes: Drawing['strokes']; readonly numbers: PageNumbers } }
  | { readonly update: Update }
  | { readonly live: Live }
  /** The members of the group, with their open pages. */
  | {
      readonly group: string
      readonly members: readonly { readonly name: string; readonly people: readonly Person[] }[]
    }
  /** The members that changes are waiting for, or null if nothing waits. */
  | { readonly waiting: readonly string[] | null }

/** An update of one page, or a drawing: that of members that were separated from the others, or a cleared one. */
type BoardChange = Update | { readonly merge: Drawing }

/** The maximum number of open pages at one member. */
export const PEOPLE_MAX = 50
export const NAME_CHARS_MAX = 40
/** After one of these errors, the member's next incarnation may send the change again. */
const SEPARATED: readonly string[] = ['ERR_TUTTI_EXCLUDED', 'ERR_TUTTI_FATE_UNKNOWN']

/**
 * This member's part in the whiteboard. Finished strokes are a replicated state, so every member has them in the same
 * order. Strokes in progress and people's names are plain messages on a channel, because nobody needs them later.
 */
export class Board extends EventEmitter<{ news: [news: News] }> {
  readonly #replica: Replica<Drawing, BoardChange>
  readonly #channel: Channel
  /** The latest state, kept so that it can be merged if the group replaces it. */
  #drawing: Drawing
  #merging: Promise<void> | undefined
  /** The people at this member. */
  readonly #own = new Map<string, string>()
  /** The people at each member, by incarnation. */
  readonly #people = new Map<string, readonly Person[]>()
  #waiting: readonly string[] | null = null

  /** Opens the whiteboard of a group. Resolves when this member has the drawing. */
  static async open(group: Group): Promise<Board> {
    const replica = await group.replicate<Drawing, BoardChange>('drawing', {
      expendable: true,
      initial: () => emptyDrawing(),
      apply(drawing, change) {
        if (isUpdate(change)) apply(drawing, change)
        else if (isDrawing(change?.merge)) merge(drawing, change.merge)
        return undefined
      },
    })
    return new Board(group, replica)
  }

  private constructor(group: Group, replica: Replica<Drawing, BoardChange>) {
    super()
    const channel = group.channel('draw')
    this.#channel = channel
    this.#replica = replica
    this.#drawing = replica.state
    replica.on('change', change => this.#publish(isUpdate(change) ? { update: change } : this.#whole))
    replica.on('replaced', drawing => this.#onReplaced(drawing))
    channel.on('message', message => this.#onMessage(message))
    channel.on('view', (_view, { stayed }) => this.#onView(stayed.length === 0))
    group.on('blocked', (_reason, waiting) => this.#wait(waiting))
    group.on('unblocked', () => this.#wait(null))
    this.#announce()
  }

  get groupName(): string {
    return this.#channel.group.name
  }

  /** Everything that a new page needs. */
  get news(): readonly News[] {
    return [this.#members, this.#whole, { waiting: this.#waiting }]
  }

  /**
   * Changes the drawing, and resolves with true when every member has the changes. Resolves with false if the drawing
   * lacks earlier changes of the page. If it rejects, send the update again: no change is applied twice.
   */
  async change(update: Update): Promise<boolean> {
    for (let attempt = 1; attempt <= 2; attempt++) {
      await this.#replica.send(update)
      // The earlier changes may be in the former drawing of this member.
      await this.#merging
      if (has(this.#replica.state, update)) return true
    }
    return false
  }

  /** Removes the strokes up to these numbers. If it rejects, call it again. */
  async clear(seen: PageNumbers): Promise<void> {
    await this.#replica.send({ merge: emptyDrawing(seen) })
  }

  /** Shows part of a stroke to the others at once. Losing it is harmless, because the whole stroke follows. */
  show(live: Live): void {
    this.#channel.offer(JSON.stringify({ live }))
  }

  /** Called when a person opens a page or changes their name. */
  enter({ id, name }: Person): void {
    this.#own.set(id, name)
    this.#announce()
  }

  /** Called when a person closes their page. */
  leave(id: string): void {
    this.#own.delete(id)
    this.#announce()
  }

  get #whole(): News {
    const { strokes, numbers } = this.#replica.state
    return { drawing: { strokes, numbers: [...numbers] } }
  }

  get #members(): News {
    const { view } = this.#channel
    const members = view.members.map(({ name, incarnation }) => ({ name, people: this.#people.get(incarnation) ?? [] }))
    return { group: this.groupName, members }
  }

  #publish(news: News): void {
    this.emit('news', news)
  }

  #wait(waiting: readonly string[] | null): void {
    this.#waiting = waiting
    this.#publish({ waiting })
  }

  /**
   * Called when this member has adopted the drawing of the others after a partition. Its former drawing may have
   * strokes that they never saw. Every member from this side of the partition merges that drawing, and only the first
   * merge changes anything.
   */
  #onReplaced(drawing: Drawing): void {
    const former = this.#drawing
    this.#drawing = drawing
    this.#publish(this.#whole)
    if (lacks(drawing, former)) this.#merging = this.#merge(former)
  }

  async #merge(former: Drawing): Promise<void> {
    try {
      await this.#replica.send({ merge: former })
    } catch (error) {
      if (error instanceof TuttiError && SEPARATED.includes(error.code)) await this.#merge(former)
    }
  }

  #onView(isNewIncarnation: boolean): void {
    const present = new Set(this.#channel.view.members.map(({ incarnation }) => incarnation))
    for (const incarnation of this.#people.keys()) if (!present.has(incarnation)) this.#people.delete(incarnation)
    this.#publish(this.#members)
    // The others have forgotten the people at this member.
    if (isNewIncarnation) this.#announce()
  }

  #announce(): void {
    const people = [...this.#own].map(([id, name]) => ({ id, name }))
    // If this member is excluded meanwhile, it announces them again.
    this.#channel.send(JSON.stringify({ people })).catch(() => {})
  }

  #onMessage(message: Message<'message'>): void {
    const content = parse(message.text())
    if (!isRecord(content)) return
    const { live, people } = content
    if (isLive(live)) this.#publish({ live })
    if (!Array.isArray(people) || people.length > PEOPLE_MAX || !people.every(isPerson)) return
    const { incarnation } = message.from
    const isNew = !this.#people.has(incarnation) && incarnation !== this.#channel.self.incarnation
    this.#people.set(incarnation, people)
    this.#publish(this.#members)
    // A member that is new to this one does not know the people here either.
    if (isNew) this.#announce()
  }
}

/** Whether a value from the network is a part of a stroke. */
export function isLive(value: unknown): value is Live {
  if (!isRecord(value) || !isId(value.by) || !isWhole(value.n, 1, Number.MAX_SAFE_INTEGER)) return false
  return isWhole(value.at, 0, Number.MAX_SAFE_INTEGER) && isLine(value)
}

/** Whether a value from the network is a person. */
export function isPerson(value: unknown): value is Person {
  if (!isRecord(value) || !isId(value.id) || typeof value.name !== 'string') return false
  return value.name.length <= NAME_CHARS_MAX
}

/** Returns undefined if the text is not JSON. */
export function parse(text: string): unknown {
  try {
    return JSON.parse(text)
  } catch {
    return undefined
  }
}
