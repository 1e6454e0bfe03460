import { TuttiError } from 'tutti'
import type { Exported } from './backlog.js'
import type { ExportStream } from './stream.js'

/**
 * The condition of a publish. The server refuses the message if the subject or the stream ends with a different one.
 */
type Expected = { lastSubjectSequence: number } | { lastMsgID: string; lastSequence: number }

interface StreamInfo {
  config: { subjects?: string[]; num_replicas?: number }
  state?: { messages: number; first_seq: number; last_seq: number }
}

/**
 * The part of a JetStream client that the export uses: `jetstream(connection)` of `@nats-io/jetstream`, or
 * `connection.jetstream()` of `nats`.
 */
export interface JetStreamClient {
  publish(subject: string, data: Uint8Array, options: { msgID: string; expect: Expected }): Promise<{ seq: number }>
  jetstreamManager(): Promise<{
    streams: {
      find(subject: string): Promise<string>
      info?(stream: string): Promise<StreamInfo>
      getMessage(
        stream: string,
        query: { last_by_subj: string },
      ): Promise<{ seq: number; header: { get(name: string): string } } | null>
    }
  }>
}

/** Error codes of the NATS server. */
const NO_MESSAGE = 10_037
const WRONG_LAST_MESSAGE = 10_070
const WRONG_LAST_SEQUENCE = 10_071
const WRONG_LAST_SEQUENCE_UNKNOWN = 10_164

/**
 * Makes a subject of a JetStream stream the target of `exportTo`. The message ID begins with the token. Each message
 * names its predecessor, and the server refuses it unless that is the last one stored. So no message is stored twice,
 * however late a member writes it.
 */
export function jetStream(client: JetStreamClient, subject: string): ExportStream {
  if (typeof client?.jetstreamManager !== 'function' || 'jetstream' in client)
    throw new TuttiError(
      'ERR_TUTTI_OPTION',
      'jetStream needs a JetStream client: jetstream(connection), or connection.jetstream()',
    )
  if (typeof subject !== 'string' || /^$|\s|(^|\.)[*>](\.|$)/.test(subject))
    throw new TuttiError('ERR_TUTTI_OPTION', 'jetStream needs a subject without spaces and wildcards')
  /** The server deduplicates IDs across the whole stream, and an export to another subject may use the same tokens. */
  let isShared = true
  let isReplicated = true
  let isLastExact = false
  const idOf = ({ token }: Exported): string => (isShared ? `${token}@${subject}` : String(token))
  /** Sequence number of the last message of the subject. */
  let last = 0
  /** Returns the sequence number of the message, or undefined if the server has refused it. */
  const publish = async (message: Exported, expect: Expected): Promise<number | undefined> => {
    const published = client.publish(subject, message.data, { msgID: idOf(message), expect })
    const ack = await published.catch(unless(WRONG_LAST_MESSAGE, WRONG_LAST_SEQUENCE, WRONG_LAST_SEQUENCE_UNKNOWN))
    // The acknowledgement of a duplicate has the number of the stored copy.
    if (ack === undefined || ack.seq > 0) return ack?.seq
    throw new Error(`JetStream has not confirmed a message of ${subject}: ${JSON.stringify(ack)}`)
  }
  /** Waits for the acknowledgement of each message before it publishes the next one. */
  const appendEach = async (messages: readonly Exported[]): Promise<number> => {
    for (const [i, message] of messages.entries()) {
      const sequence = await publish(message, { lastSubjectSequence: last })
      if (sequence === undefined) return i
      last = sequence
    }
    return messages.length
  }
  return {
    name: `jetstream ${subject}`,
    get isLastExact() {
      return isLastExact
    },
    async last() {
      const { streams } = await client.jetstreamManager()
      const name = await streams.find(subject)
      const message = await streams.getMessage(name, { last_by_subj: subject }).catch(unless(NO_MESSAGE))
      const info = await streams.info?.(name)
      isShared = info?.config.subjects?.join(' ') !== subject
      isReplicated = info?.config.num_replicas !== 1
      last = message?.seq ?? 0
      isLastExact = hasAllAfter(last, info?.state)
      return message ? tokenOf(message.header.get('Nats-Msg-Id'), subject) : 0n
    },
    async append(messages) {
      // From NATS 2.10.14 on, a replicated stream keeps the ID of a message that it refuses for `lastMsgID`. It then
      // takes the repetition for a duplicate, for two minutes. Any message of another subject would cause that.
      if (isShared && isReplicated) return appendEach(messages)
      const [first, ...others] = messages
      if ((await appendEach([first])) === 0) return 0
      // The remaining messages are pipelined. Only the ID proves that a message follows its predecessor. But a current
      // server checks the sequence number first, and keeps no ID if that is wrong.
      const idBefore = (i: number) => idOf(others[i - 1] ?? first)
      const rest = others.map((message, i) => publish(message, { lastMsgID: idBefore(i), lastSequence: last + i }))
      let appended = 1
      for (const sequence of await Promise.all(rest)) {
        if (sequence === undefined) break
        last = sequence
        appended++
      }
      return appended
    },
  }
}

/** Whether the stream has removed no message after this sequence number, as a work queue, a limit or a purge does. */
function hasAllAfter(sequence: number, state: StreamInfo['state']): boolean {
  if (state === undefined) return false
  const { messages, first_seq: first, last_seq: last } = state
  return last === sequence || (first <= sequence + 1 && messages === last - first + 1)
}

function tokenOf(id: string, subject: string): bigint {
  const token = id.replace(`@${subject}`, '')
  if (/^\d+$/.test(token)) return BigInt(token)
  throw new Error(`the last message of ${subject} is not from the export, and only the export may publish there`)
}

/** Returns a rejection handler that turns server errors with these codes into undefined. */
const unless =
  (...codes: number[]) =>
  (error: unknown) => {
    const failure = error as { api_error?: { err_code?: number }; code?: number } | undefined
    const code = failure?.api_error?.err_code ?? failure?.code
    if (code !== undefined && codes.includes(code)) return undefined
    throw error
  }
