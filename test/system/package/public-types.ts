import type { EventEmitter } from 'node:events'
import { pino } from 'pino'
import type {
  Channel,
  ChannelEvents,
  ChannelOptions,
  Group,
  GroupEvent,
  GroupEvents,
  JoinOptions,
  Message,
  ReplicaOptions,
  View,
} from 'tutti'
import { TopicBus } from 'tutti/bus'
import type { ReplicatedMap } from 'tutti/map'
import { expectTypeOf } from 'vitest'

/** declarations.test.ts compiles this file against the build. It never runs. */

export function narrow(event: GroupEvent): void {
  switch (event.type) {
    case 'view':
      expectTypeOf(event.view).toEqualTypeOf<View>()
      break
    case 'message':
      expectTypeOf(event).toEqualTypeOf<Message<'message'>>()
      break
    case 'told':
      expectTypeOf(event).toEqualTypeOf<Message<'told'>>()
      break
    case 'excluded':
      expectTypeOf(event.incarnation).toEqualTypeOf<string>()
      break
    case 'merged':
      expectTypeOf(event.won).toEqualTypeOf<boolean>()
      break
    case 'recovered':
      expectTypeOf(event.replayed).toEqualTypeOf<number>()
      break
    default:
      expectTypeOf(event).toEqualTypeOf<never>()
  }
}

export function listen(group: Group): void {
  group.on('message', message => {
    expectTypeOf(message).toEqualTypeOf<Message<'message'>>()
    expectTypeOf(message.data).toEqualTypeOf<Buffer>()
    expectTypeOf(message.json()).toEqualTypeOf<unknown>()
    expectTypeOf(message.json<{ id: number }>()).toEqualTypeOf<{ id: number }>()
    const any: Message = message
    narrow(any.type === 'told' ? (any as Message<'told'>) : message)
  })
}

export function listenToChannel(channel: Channel, either: Group | Channel): void {
  channel.on('drain', () => {}).on('told', message => expectTypeOf(message).toEqualTypeOf<Message<'told'>>())
  either.on('message', message => expectTypeOf(message).toEqualTypeOf<Message<'message'>>())
  expectTypeOf(channel.group.on<'left'>)
    .parameter(1)
    .toEqualTypeOf<() => void>()
}

expectTypeOf<Exclude<keyof GroupEvents, keyof ChannelEvents>>().toEqualTypeOf<
  | 'recovered'
  | 'reset'
  | 'rejoining'
  | 'disk'
  | 'lost'
  | 'blocked'
  | 'unblocked'
  | 'waiting'
  | 'quorum'
  | 'leader'
  | 'report'
  | 'faulty'
  | 'health'
  | 'left'
>()
expectTypeOf<ReturnType<Group[typeof Symbol.asyncIterator]>>().toEqualTypeOf<AsyncIterableIterator<GroupEvent>>()
expectTypeOf<ReturnType<Channel[typeof Symbol.asyncIterator]>>().toEqualTypeOf<
  AsyncIterableIterator<Exclude<GroupEvent, { type: 'recovered' }>>
>()
expectTypeOf<Group>().toExtend<EventEmitter<GroupEvents>>()
expectTypeOf<{ receive: undefined }>().toExtend<ChannelOptions>()
expectTypeOf<Extract<GroupEvent, { type: 'message' }>>().toEqualTypeOf<Message<'message'>>()
expectTypeOf<{ name: undefined; limits: { windowBytesMax: undefined } }>().toExtend<JoinOptions>()

export const loggers: JoinOptions[] = [{ logger: console }, { logger: pino() }]

export async function applyInPlace(group: Group): Promise<void> {
  function apply(state: { count: number }, by: number) {
    state.count += by
  }
  const { state } = await group.replicate('counter', { initial: () => ({ count: 0 }), apply })
  expectTypeOf(state).toEqualTypeOf<{ count: number }>()
  // The result of `list.push` would replace the state.
  expectTypeOf<() => number>().not.toExtend<ReplicaOptions<string[], string>['apply']>()
  const shop = await group.replicate<{ free: number }, number, { left: number }>('shop', {
    initial: () => ({ free: 100 }),
    apply: ({ free }, count, { reply }) => reply({ left: free - count }),
  })
  expectTypeOf(await shop.send(2, { id: 'x' })).toEqualTypeOf<{ left: number }>()
  expectTypeOf(shop.send(2, { safe: false })).toEqualTypeOf<Promise<void>>()
  const released: ReplicaOptions<number, number> = { initial: () => 0, apply: (sum, n) => sum + n }
  const sent: Promise<void> = (await group.replicate('sum', released)).send(1)
  await sent
}

export async function updateMany(map: ReplicatedMap<number>): Promise<void> {
  const values = await map.updateMany(['x', 'y', 'z'], async ([x = 0, y = 0]) => [y, undefined, x])
  expectTypeOf(values).toEqualTypeOf<[number, undefined, number]>()
}

export async function topics(group: Group): Promise<void> {
  const bus = new TopicBus<{ [topic: `quotes.${string}`]: { price: number }; 'news.eu': string }>(group)
  await bus.publish('quotes.acme', { price: 1 }, { retain: true })
  expectTypeOf(bus.publish<'quotes.acme'>)
    .parameter(1)
    .toEqualTypeOf<{ price: number }>()
  expectTypeOf<Parameters<typeof bus.publish>[0]>().toEqualTypeOf<`quotes.${string}` | 'news.eu'>()
  for await (const { data } of bus.subscribe('quotes.*')) expectTypeOf(data).toEqualTypeOf<{ price: number }>()
  for await (const { data } of bus.subscribe('news.>')) expectTypeOf(data).toEqualTypeOf<string>()
  for await (const each of bus.subscribe('*.eu')) if (each.topic === 'news.eu') expectTypeOf(each.data).toBeString()
  bus.subscribe('news.eu', data => expectTypeOf(data).toBeString())

  bus.subscribe('quotes.*', { callback: ({ data }) => expectTypeOf(data).toEqualTypeOf<{ price: number }>() }).close()

  const shop = new TopicBus<object, { [topic: `price.${string}`]: (count: number) => number; ping: () => string }>(
    group,
  )
  expectTypeOf(await shop.request('price.pear', 2, { timeoutMs: 100 })).toBeNumber()
  expectTypeOf(await shop.request('ping')).toBeString()
  await shop.respond('price.*', async (count, { topic }) => count * topic.length).close()
  expectTypeOf<Parameters<typeof shop.request<'price.pear'>>[1]>().toBeNumber()
  expectTypeOf<(count: number) => string>().not.toExtend<Parameters<typeof shop.respond<'price.*'>>[1]>()
  expectTypeOf<() => number>().not.toExtend<Parameters<typeof shop.respond<'stock.*'>>[1]>()

  const untyped = new TopicBus(group)
  expectTypeOf(await untyped.request('any', 1)).toBeUnknown()
  await untyped.publish('any', 1, async () => {})
  untyped.subscribe<number>('any', data => expectTypeOf(data).toBeNumber())
  untyped.subscribe('any', (data: number) => data)
  for await (const { data } of untyped.subscribe('any.*')) expectTypeOf(data).toBeUnknown()
}

/** The declarations take a `Temporal.Instant` without naming it, so they need no such `lib`. */
export function resume(bus: TopicBus, instant: { readonly epochMilliseconds: number }): void {
  expectTypeOf(bus.subscribe('orders.>', { from: instant }).cursor).toEqualTypeOf<string | undefined>()
}
