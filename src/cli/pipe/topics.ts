import { TuttiError } from 'tutti'
import type { PublishOptions, SubscribeOptions, Subscription, TopicBus } from 'tutti/bus'
import { plain } from '../values.js'
import { addBusOptions, openBus, type PipeBusFlags } from './bus.js'
import type { Pipe, PipeExtension } from './extension.js'
import { badCommand, stringOf } from './fields.js'
import { withTimeout } from './timeout.js'

/** `publish` and `subscribe`, with the members that use `tutti/bus`. */
export const topicsExtension: PipeExtension<PipeBusFlags> = {
  ops: {
    publish: ['topic', 'data', 'retain', 'order', 'safe', 'timeoutMs'],
    clear: ['topic', 'timeoutMs'],
    subscribe: ['pattern', 'overflow', 'highWaterMark'],
    unsubscribe: ['pattern'],
  },

  addOptions: addBusOptions,

  open(pipe, flags) {
    const subscriptions = new Map<unknown, { readonly subscription: Subscription; readonly forwarded: Promise<void> }>()
    let opened: TopicBus | undefined
    // The bus opens on first use, so that a program without topics gets no 'missed' event.
    const bus = (): TopicBus => {
      opened ??= openBus(pipe.group, flags).on('missed', () => pipe.eventNow('missed'))
      return opened
    }
    // The API checks the values.
    return {
      operations: {
        publish: withTimeout(async (fields, signal) => {
          const { retain, order, safe } = fields as PublishOptions
          if (fields.data === undefined) throw badCommand('`data` must be a JSON value')
          await bus().publish(stringOf(fields, 'topic'), fields.data, { retain, order, safe, signal })
          return { event: 'published' }
        }),
        clear: withTimeout(async (fields, signal) => {
          await bus().clear(stringOf(fields, 'topic'), { signal })
          return { event: 'cleared' }
        }),
        async subscribe(fields) {
          const { overflow, highWaterMark } = fields as SubscribeOptions
          const pattern = fields.pattern as string
          if (subscriptions.has(pattern)) throw badCommand('this program has a subscription to that `pattern` already')
          const subscription = bus().subscribe(pattern, { overflow, highWaterMark })
          const forwarded = forward(subscription, pattern, pipe).catch(error => {
            subscriptions.delete(pattern)
            // Any other error is that of the output, which ends the process.
            if (error instanceof TuttiError) pipe.event('error', { code: error.code, message: error.message, pattern })
          })
          subscriptions.set(pattern, { subscription, forwarded })
          return { event: 'subscribed', pattern }
        },
        async unsubscribe({ pattern }) {
          const subscription = subscriptions.get(pattern)?.subscription
          if (subscription === undefined)
            throw badCommand('`pattern` must be a pattern that this program has subscribed to')
          subscriptions.delete(pattern)
          subscription.close()
          return { event: 'unsubscribed', pattern }
        },
      },
      flushed: () => Promise.all([...subscriptions.values()].map(({ forwarded }) => forwarded)),
    }
  },
}

/** While the program does not read, the messages stay in the subscription, so that its `overflow` decides. */
async function forward(subscription: Subscription, pattern: string, pipe: Pipe): Promise<void> {
  for await (const { topic, data, from, retained } of subscription) {
    const { name, incarnation } = from
    const { dropped } = subscription
    const json = plain(data ?? null)
    pipe.eventNow('publication', { pattern, topic, from: name, incarnation, retained, dropped, data: json })
    await pipe.drained()
  }
}
