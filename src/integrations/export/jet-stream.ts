import type { Exported } from './backlog.js'
import type { ExportStream } from './stream.js'

/** The server refuses a message if another one is the last of the subject, or of the stream. */
type Expected = { lastSubjectSequence: number } | { lastMsgID: string }

/** The part of a JetStream client of `nats` that the export uses: `connection.jetstream()`. */
export interface JetStreamClient {
  publish(subject: string, data: Uint8Array, options: { msgID: string; expect: Expected }): Promise<{ seq: number }>
  jetstreamManager(): Promise<{
    streams: {
      find(subject: string): Promise<string>
      getMessage(
        stream: string,
        query: { last_by_subj: string },
      ): Promise<{ seq: number; header: { get(name: string): string } }>
    }
  }>
}

/** Codes of the NATS server. */
const NO_MESSAGE = 10_037
const WRONG_LAST_MESSAGE = 10_070
const WRONG_LAST_SEQUENCE = 10_071

/**
 * A subject of a JetStream stream for `exportTo`. The message ID is the token. Each message names the one before it, and the server refuses it if that is not
 * the last one. So no message comes twice, however late a member writes it.
 */
export function jetStream(client: JetStreamClient, subject: string): ExportStream {
  /** Sequence number of the last message of the subject. */
  let last = 0
  /** Returns the sequence number of the message; undefined: the server has refused it. */
  const publish = async ({ token, data }: Exported, expect: Expected): Promise<number | undefined> => {
    const published = client.publish(subject, data, { msgID: String(token), expect })
    return (await published.catch(unless(WRONG_LAST_MESSAGE, WRONG_LAST_SEQUENCE)))?.seq
  }
  return {
    name: `jetstream ${subject}`,
    async last() {
      const { streams } = await client.jetstreamManager()
      const name = await streams.find(subject)
      const message = await streams.getMessage(name, { last_by_subj: subject }).catch(unless(NO_MESSAGE))
      last = message?.seq ?? 0
      return message === undefined ? 0n : tokenOf(message.header.get('Nats-Msg-Id'), subject)
    },
    async append([first, ...others]) {
      const sequence = await publish(first, { lastSubjectSequence: last })
      if (sequence === undefined) return 0
      last = sequence
      // The others do not wait for each other. Their sequence numbers are unknown, because the stream may receive messages of other subjects.
      const idBefore = (i: number) => String((others[i - 1] ?? first).token)
      const rest = others.map((message, i) => publish(message, { lastMsgID: idBefore(i) }))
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

function tokenOf(id: string, subject: string): bigint {
  if (/^\d+$/.test(id)) return BigInt(id)
  throw new Error(`the last message of ${subject} is not from the export, and only the export may publish there`)
}

/** Turns the errors of the server with these codes into undefined. */
const unless =
  (...codes: number[]) =>
  (error: unknown) => {
    const code = (error as { api_error?: { err_code?: number } } | undefined)?.api_error?.err_code
    if (code !== undefined && codes.includes(code)) return undefined
    throw error
  }
