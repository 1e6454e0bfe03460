import type { TopicBus, TopicRequest } from 'tutti/bus'
import { onAbort } from '../../base/async.js'
import { optionError } from '../../base/errors.js'
import { asMs, withTimeAdvice } from '../../base/input/quantities.js'
import { plain, toJson } from '../values.js'
import { openBus, type PipeBusFlags } from './bus.js'
import type { CommandOutcome, Fields, Pipe, PipeExtension } from './extension.js'
import { badCommand, dataField, dataOf, stringOf } from './fields.js'
import { Prompts, type Question } from './prompts.js'
import { withTimeout } from './timeout.js'

interface RequestFlags extends PipeBusFlags {
  readonly reply?: boolean
}

/** Flow control does not slow requests down, so they fail while the program has this much output to read. */
const UNREAD_BYTES_MAX = 256 * 1_048_576

/** Requests to a member and to a topic. The program replies to both kinds with the same command. */
export const requestsExtension: PipeExtension<RequestFlags> = {
  ops: {
    ask: ['to', 'data', 'timeoutMs'],
    request: ['topic', 'data', 'timeoutMs'],
    respond: ['pattern'],
    reply: ['request', 'data', 'error'],
  },

  addOptions(command) {
    command.option('--reply', 'the program replies to `ask`: event request, command reply')
  },

  awaitsResponses: ({ reply }) => reply === true,

  open(pipe, flags) {
    const prompts = new Prompts(pipe, 'request', 'option --reply, or command respond')
    const prompt = <Answer>(question: Question<Answer>): Promise<Answer> =>
      pipe.unreadBytes() < UNREAD_BYTES_MAX
        ? prompts.prompt(question)
        : Promise.reject(new Error('the program does not read its events'))
    if (flags.reply) {
      pipe.group.on('request', request => {
        const { from, data } = request
        prompt({ from, fields: { data: dataField(data) }, bytes: data.length, read: dataOf }).then(
          reply => request.reply(reply),
          error => request.fail(error),
        )
      })
    }
    let opened: TopicBus | undefined
    const bus = (): TopicBus => {
      opened ??= openBus(pipe.group, flags)
      return opened
    }
    const patterns = new Set<string>()
    const handlerFor =
      (pattern: string) =>
      (value: unknown, { topic, from }: TopicRequest): Promise<unknown> => {
        const data = plain(value ?? null)
        return prompt({ from, fields: { pattern, topic, data }, bytes: toJson(data).length, read: reply => reply.data })
      }
    return {
      operations: {
        ask: withTimeout((fields, signal) => ask(pipe, fields, signal)),
        request: (fields, signal) => request(bus(), fields, signal),
        async respond(fields) {
          const pattern = stringOf(fields, 'pattern')
          if (patterns.has(pattern)) throw badCommand('this program responds to that `pattern` already')
          bus().respond(pattern, handlerFor(pattern), { signal: pipe.inputEnd })
          // `leave` waits for the open requests.
          if (patterns.size === 0) onAbort(pipe.inputEnd, () => prompts.failAll("the program's input has ended"))
          patterns.add(pattern)
          return { event: 'responding', pattern }
        },
      },
      responses: { reply: fields => prompts.respond(fields) },
      awaitsResponses: () => patterns.size > 0,
    }
  },
}

async function ask({ group }: Pipe, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  const { from, data } = await group.ask(stringOf(fields, 'to', 'the name of a member'), dataOf(fields), { signal })
  return { event: 'replied', from: from.name, data: dataField(data) }
}

async function request(bus: TopicBus, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  // `request` checks all other values.
  const timeoutMs = asMs(fields.timeoutMs) as number | string | undefined
  if (typeof timeoutMs === 'string')
    throw optionError(withTimeAdvice('`timeoutMs` must be a number of milliseconds above 0', timeoutMs))
  const reply = await bus.request(stringOf(fields, 'topic'), fields.data, { timeoutMs, signal })
  return { event: 'replied', data: plain(reply ?? null) }
}
