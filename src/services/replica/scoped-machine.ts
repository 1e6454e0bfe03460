import { AsyncScope } from '../../async-scope.js'
import type { StateMachine } from './options.js'

type Options = StateMachine<unknown, unknown, unknown>

/** The functions of that machine, made to run in the context of this call. */
export function scopedMachine(options: Options): Options {
  const scope = new AsyncScope()
  const { snapshot, decoder, ...others } = scope.methodsOf(
    options,
    'initial',
    'apply',
    'snapshot',
    'restore',
    'decoder',
  )
  return {
    snapshot: snapshot && (state => scope.generating(snapshot(state))),
    decoder: decoder && (() => scope.methodsOf(decoder(), 'write', 'end')),
    ...others,
  }
}
