import { Command } from 'commander'
import { TuttiError } from 'tutti'
import { abortable } from '../../base/async.js'
import { checkPlainTopic } from '../../recipes/bus/patterns.js'
import { positiveNumber } from '../member-options.js'
import { DATA_HELP, dataOf } from './data.js'
import { addBusOptions, type BusFlags, JOINS_WITHOUT_VOTE, withBus } from './visitor.js'

interface PubFlags extends BusFlags {
  readonly retain?: boolean
  readonly timeout: number
}

export function pubCommand(): Command {
  const command = new Command('pub')
    .description('publish a message to a topic')
    .argument('<group>', 'name of the group')
    .argument('<topic>', 'tokens separated by dots, such as orders.new')
    .argument('<data>', DATA_HELP)
    .option('--retain', 'keep the value for later subscribers')
    .option('--timeout <seconds>', 'give up after this time', positiveNumber, 10)
    .addHelpText(
      'after',
      `
${JOINS_WITHOUT_VOTE}
In a group with logs, it exits once the message is on the disks of a quorum.

Examples:
  tutti pub shop news.today 'Pears are in'
  tutti pub shop prices.pear '{"cents":30}' --retain`,
    )
  return addBusOptions(command).action(publish)
}

async function publish(group: string, topic: string, text: string, flags: PubFlags): Promise<void> {
  const { retain, timeout } = flags
  checkPlainTopic('the topic', topic)
  const data = await dataOf(text, retain)
  await withBus(group, flags, timeout * 1_000, async ({ bus, stopped, leftMs }) => {
    const signal = AbortSignal.timeout(Math.min(leftMs, 2 ** 31 - 1))
    await abortable(bus.publish(topic, data, { retain, signal }), stopped).catch(error => {
      const problem = `the group has not confirmed the message within ${timeout} s; it may still arrive`
      throw signal.aborted ? new TuttiError('ERR_TUTTI_ABORTED', problem) : error
    })
  })
}
