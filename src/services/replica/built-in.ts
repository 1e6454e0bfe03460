import { hasFeature, OUTCOMES, PRESENCE } from '../../wire/features.js'
import { LOCK_MACHINE, LOCK_STATE } from '../machines/lock.js'
import { MAP_MACHINE, MAP_PREFIX, mapMachine } from '../machines/map.js'
import type { MapClock } from '../machines/map-entries.js'
import { RUN_ONCE_MACHINE, RUN_ONCE_STATE } from '../machines/run-once.js'
import { SHARDS_MACHINE, SHARDS_STATE } from '../machines/shards.js'
import { TOPICS_MACHINE, TOPICS_PREFIX } from '../machines/topics.js'
import { TRANSACTIONS_MACHINE, TRANSACTIONS_PREFIX } from '../machines/transactions.js'
import type { Machine } from './options.js'

/** The small states that every voter keeps, so that locks and cron jobs never wait for a dead host. */
export const TABLES: readonly string[] = [LOCK_STATE, RUN_ONCE_STATE]

/** The machine of a state that needs no code of the application. @param clock  only for running the machine */
export function builtInMachine(name: string, clock?: MapClock): Machine | undefined {
  if (name === LOCK_STATE) return LOCK_MACHINE as Machine
  if (name === RUN_ONCE_STATE) return RUN_ONCE_MACHINE as Machine
  if (name === SHARDS_STATE) return SHARDS_MACHINE as Machine
  if (name.startsWith(TRANSACTIONS_PREFIX)) return TRANSACTIONS_MACHINE as Machine
  if (name.startsWith(TOPICS_PREFIX)) return TOPICS_MACHINE as Machine
  if (!name.startsWith(MAP_PREFIX)) return undefined
  return (clock === undefined ? MAP_MACHINE : mapMachine(clock)) as Machine
}

/** The tables that a joiner loads before it votes. Voters of 0.2 keep neither transactions nor shards. */
export const isTable = (name: string, view: { readonly features: number }): boolean =>
  TABLES.includes(name) ||
  (name === SHARDS_STATE && hasFeature(view, PRESENCE)) ||
  (name.startsWith(TRANSACTIONS_PREFIX) && hasFeature(view, OUTCOMES))

/** Whether a voter keeps that state even if its application does not open it. */
export const isKept = (name: string, isWitness: boolean, view: { readonly features: number }): boolean =>
  isTable(name, view) || name.startsWith(TOPICS_PREFIX) || (isWitness && builtInMachine(name) !== undefined)
