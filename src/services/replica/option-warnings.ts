// The built-in states are left out: their recipes check the user's options, and pass internal ones.
import { warnOfUnknownOptions } from '../../unknown-options.js'
import { builtInMachine } from './built-in.js'

const REPLICA_OPTIONS = new Set(['initial', 'apply', 'snapshot', 'restore', 'decoder', 'expendable', 'signal'])
const CHANGE_OPTIONS = new Set(['safe', 'signal', 'conditional'])

export function warnOfUnknownReplicaOptions(name: string, options: unknown): void {
  // An invalid name is rejected later.
  if (builtInMachine(String(name)) === undefined) warnOfUnknownOptions('group.replicate', options, REPLICA_OPTIONS)
}

export function warnOfUnknownChangeOptions(name: string, options: unknown): void {
  if (builtInMachine(name) === undefined) warnOfUnknownOptions('replica.send', options, CHANGE_OPTIONS)
}
