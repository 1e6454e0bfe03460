import { TuttiError } from '../../base/errors.js'
import type { Member } from '../../base/types.js'
import type { MemberContext } from '../../runtime/context.js'
import type { ServiceChannel } from '../../runtime/service-channel.js'
import { CONTROL } from '../../runtime/traffic.js'
import { type ChannelId, isSameChannel } from '../../wire/channel-id.js'
import { encode, type StreamPart, type StreamReport } from './messages.js'
import { unpackMeta } from './meta.js'
import { GroupReadStream } from './read-stream.js'

/** Passes a stream to the listeners of the group or of a channel. Returns false if there is none. */
export type EmitStream = (id: ChannelId, stream: GroupReadStream) => boolean

/** The streams that other members send to this one. */
export class InboundStreams {
  readonly #channel: ServiceChannel
  readonly #context: MemberContext
  readonly #emit: EmitStream
  /** The streams whose end has not arrived, by the sender's incarnation and the stream's id. */
  readonly #open = new Map<string, GroupReadStream>()
  /** The streams that began before `join` resolved. Null once it has. */
  #early: Set<GroupReadStream> | null = new Set()
  readonly #leaving = new AbortController()

  constructor(channel: ServiceChannel, context: MemberContext, emit: EmitStream) {
    this.#channel = channel
    this.#context = context
    this.#emit = emit
  }

  onPart(from: Member, part: StreamPart, check: number): void {
    const key = `${from.incarnation} ${part[1]}`
    const stream = this.#open.get(key)
    if (part[0] === 'open') return stream ? this.#channel.countMalformed() : this.#begin(key, from, part, check)
    // This member has joined later, or has discarded the stream.
    if (stream === undefined) return
    if (part[0] !== 'data') this.#open.delete(key)
    if (part[0] === 'abort') return this.#fail(stream, aborted(from, part[2]))
    const isValid = part[0] === 'data' ? stream.onChunk(part[2], part[3]) : stream.onEnd(part[2])
    if (!isValid) this.#channel.countMalformed()
  }

  /** See `Receivers.keep`. */
  keep(stayed: ReadonlySet<string>): void {
    for (const stream of this.#open.values()) {
      const { name, incarnation } = stream.from
      if (stayed.has(incarnation)) continue
      this.#fail(stream, new TuttiError('ERR_TUTTI_STREAM', `${name} has left the view before the end of its stream`))
    }
  }

  onJoined(): void {
    const early = this.#early ?? []
    this.#early = null
    for (const stream of early) this.#offer(stream)
  }

  onLeave(): void {
    this.#leaving.abort()
  }

  /**
   * Fails the streams that are incomplete.
   * @param channel  if given, fails only the streams of this channel
   */
  fail(error: TuttiError, channel?: ChannelId): void {
    for (const stream of this.#open.values())
      if (channel === undefined || isSameChannel(stream.channel, channel)) this.#fail(stream, error)
  }

  #begin(
    key: string,
    from: Member,
    [, id, tag, windowBytes, metaBytes]: StreamPart & ['open', ...unknown[]],
    check: number,
  ): void {
    const report = (report: StreamReport): void => {
      if (report[0] !== 'read') this.#open.delete(key)
      this.#report(from, report)
    }
    const meta = unpackMeta(metaBytes)
    if (meta === null) {
      this.#channel.countMalformed()
      return report(['failed', id, 'the meta is malformed'])
    }
    const onUnheardError = (error: TuttiError) => this.#context.reporter.alert(error)
    const stream = new GroupReadStream(from, meta, {
      id,
      channel: { tag, check },
      windowBytes,
      clock: this.#context.clock,
      leaving: this.#leaving.signal,
      report,
      onUnheardError,
    })
    this.#open.set(key, stream)
    if (this.#early === null) this.#offer(stream)
    else this.#early.add(stream)
  }

  #offer(stream: GroupReadStream): void {
    if (!stream.destroyed && !this.#emit(stream.channel, stream)) stream.destroy()
  }

  #fail(stream: GroupReadStream, error: TuttiError): void {
    // The application has not seen an early stream, and so needs no error.
    if (this.#early?.delete(stream)) stream.refuse(error)
    else stream.fail(error)
  }

  #report({ incarnation }: Member, report: StreamReport): void {
    // The next view tells the sender more exactly what has happened.
    if (report[0] === 'failed' && this.#context.lifecycle.isLeaving) return
    this.#channel
      .tell(incarnation, encode(report, this.#channel.payloadBytesMax), CONTROL)
      .catch(this.#context.onSendError)
  }
}

const aborted = ({ name }: Member, why: string): TuttiError =>
  new TuttiError('ERR_TUTTI_STREAM', `${name} has aborted its stream${why && `: ${why}`}`)
