import type { Group, GroupEvent, JoinOptions, Message, View } from 'tutti'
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

expectTypeOf<Extract<GroupEvent, { type: 'message' }>>().toEqualTypeOf<Message<'message'>>()
expectTypeOf<{ name: undefined; limits: { windowBytesMax: undefined } }>().toExtend<JoinOptions>()
