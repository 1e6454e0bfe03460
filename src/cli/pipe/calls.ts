import { type Answer, CallError, type CallOptions, type CallRequest, type Member } from 'tutti'
import type { CommandOutcome, Fields, Pipe, PipeExtension } from './extension.js'
import { dataField, dataOf } from './fields.js'
import { Prompts } from './prompts.js'
import { withTimeout } from './timeout.js'

interface CallFlags {
  readonly answer?: boolean
}

/** The command `call`. With `--answer`, the program also answers calls. */
export const callsExtension: PipeExtension<CallFlags> = {
  ops: {
    call: ['data', 'answer', 'electorateMin', 'safe', 'timeoutMs'],
    answer: ['request', 'data', 'error'],
  },

  addOptions(command) {
    command.option('--answer', 'the program answers calls: event call, command answer')
  },

  awaitsResponses: ({ answer }) => answer === true,

  open(pipe, flags) {
    const { group, leaving } = pipe
    const calls = new Prompts(pipe, 'call', 'option --answer')
    const prompt = ({ from, data, index }: CallRequest): Promise<Uint8Array | string> =>
      calls.prompt({ from, fields: { index, data: dataField(data) }, bytes: data.length, read: dataOf })
    if (flags.answer) {
      group.answer(prompt, { signal: leaving }).then(
        () => pipe.event('answering'),
        ({ code, message }) => leaving.aborted || pipe.event('error', { code, message }),
      )
    }
    group.on('dissent', (answer, { index }) => pipe.event('dissent', { index, ...answerFields(answer) }))
    return {
      operations: { call: withTimeout((fields, signal) => call(pipe, fields, signal)) },
      responses: { answer: fields => calls.respond(fields) },
    }
  },
}

async function call({ group }: Pipe, fields: Fields, signal: AbortSignal): Promise<CommandOutcome> {
  // `call` checks the values.
  const { answer, electorateMin, safe } = fields as CallOptions
  try {
    const reply = await group.call(dataOf(fields), { answer, electorateMin, safe, signal })
    if (Array.isArray(reply)) return { event: 'answered', answers: reply.map(answerFields) }
    const [agreed, disagreed, missing] = [reply.agreed, reply.disagreed, reply.missing].map(namesOf)
    return { event: 'answered', index: reply.index, data: dataField(reply.data), agreed, disagreed, missing }
  } catch (error) {
    if (!(error instanceof CallError)) throw error
    return { event: 'error', code: error.code, message: error.message, answers: error.answers.map(answerFields) }
  }
}

const namesOf = (members: readonly Member[]): string[] => members.map(({ name }) => name)

const answerFields = ({ from, data, error }: Answer): object =>
  error === undefined ? { from: from.name, data: dataField(data) } : { from: from.name, error: error.message }
