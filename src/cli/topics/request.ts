import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { checkRequestTopic } from '../../recipes/bus/patterns.js'
import { positiveNumber } from '../member-options.js'
import { print } from '../terminal.js'
import { toJson } from '../values.js'
import { DATA_HELP, dataOf } from './data.js'
import { addBusOptions, type BusFlags, JOINS_WITHOUT_VOTE, withBus } from './visitor.js'

interface RequestFlags extends BusFlags {
  readonly timeout: number
}

export function requestCommand(): Command {
  const command = new Command('request')
    .description('send a request to a topic, and print the reply as JSON')
    .argument('<group>', 'name of the group')
    .argument('<topic>', 'tokens separated by dots, such as price.pear')
    .argument('[data]', DATA_HELP)
    .option('--timeout <seconds>', 'give up after this time', positiveNumber, 10)
    .addHelpText(
      'after',
      `
${JOINS_WITHOUT_VOTE}

Example:
  tutti request shop price.pear 2`,
    )
  return addBusOptions(command).action(request)
}

async function request(group: string, topic: string, text: string | undefined, flags: RequestFlags): Promise<void> {
  checkRequestTopic(topic)
  const data = text === undefined ? undefined : await dataOf(text)
  const reply = await withBus(group, flags, flags.timeout * 1_000, ({ bus, stopped, leftMs }) =>
    bus.request(topic, data, { timeoutMs: leftMs, signal: stopped }).catch(error => {
      throw namingTimeout(error, leftMs, flags.timeout)
    }),
  )
  print([toJson(reply ?? null)])
}

/** The bus knows only the time that the join has left, and calls it `timeoutMs`. The user has given `--timeout`. */
function namingTimeout(error: TuttiError, leftMs: number, seconds: number): TuttiError {
  if (error.code !== 'ERR_TUTTI_TIMEOUT' && error.code !== 'ERR_TUTTI_NO_LISTENER') return error
  const message = error.message.replace(`within ${leftMs} ms`, `within ${seconds} s`).replace(' (timeoutMs)', '')
  return new TuttiError(error.code, message)
}
