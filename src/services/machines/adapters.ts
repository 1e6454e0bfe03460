import type { ClockPort } from '../../base/ports.js'
import type { Machine } from './contract.js'
import { BROKER_MACHINE } from './mqtt/machine.js'
import { servedWindowsMachine } from './rate-limit.js'
import { historyMachine } from './socket.io/machine.js'

/** The name of an adapter's state is its prefix, and the name that the application has chosen. */
export const SOCKET_IO_PREFIX = 'socket.io '
export const RATE_LIMIT_PREFIX = 'rate limit '
export const MQTT_PREFIX = 'mqtt '

type MachineFactory = (clock: ClockPort) => Machine

const FACTORIES = Object.entries({
  [SOCKET_IO_PREFIX]: historyMachine,
  [RATE_LIMIT_PREFIX]: servedWindowsMachine,
  [MQTT_PREFIX]: () => BROKER_MACHINE,
} as Record<string, MachineFactory>)

/** Makes the machine with which a dedicated server holds that state. Undefined unless it is an adapter's. */
export const adapterFactoryOf = (name: string): MachineFactory | undefined =>
  FACTORIES.find(([prefix]) => name.startsWith(prefix))?.[1]
