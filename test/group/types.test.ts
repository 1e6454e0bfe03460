import type { Group, GroupEvent, JoinOptions, Message, View } from 'tutti'
import { expect, expectTypeOf, test } from 'vitest'

/** The public types. `npm run typecheck` checks them; only the last test runs. */

function narrow(event: GroupEvent): void {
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

function listen(group: Group): void {
  group.on('message', message => {
    expectTypeOf(message).toEqualTypeOf<Message<'message'>>()
    expectTypeOf(message.data).toEqualTypeOf<Buffer>()
    expectTypeOf(message.json()).toEqualTypeOf<unknown>()
    expectTypeOf(message.json<{ id: number }>()).toEqualTypeOf<{ id: number }>()
    const any: Message = message
    narrow(any.type === 'told' ? (any as Message<'told'>) : message)
  })
}

test('each kind of event has a type of its own', () => {
  expectTypeOf<Extract<GroupEvent, { type: 'message' }>>().toEqualTypeOf<Message<'message'>>()
  expectTypeOf<{ name: undefined; limits: { windowBytesMax: undefined } }>().toExtend<JoinOptions>()
  expect([narrow, listen]).toHaveLength(2)
})
