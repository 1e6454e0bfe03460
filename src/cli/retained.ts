import { type Group, type StateInfo, TuttiError, unpack } from 'tutti'
import { checkPattern, matcherOf } from '../recipes/bus/patterns.js'
import { type RetainedValue, TOPICS_MACHINE } from '../services/machines/topics.js'
import { TOPICS_PREFIX } from '../wire/topics.js'
import { toJson, valueText } from './values.js'

export interface RetainedFlags {
  /** A pattern, or true for all topics. */
  readonly topics?: string | true
  readonly bus?: string
  readonly json?: boolean
}

/** @throws TuttiError for wrong usage */
export function checkRetainedFlags({ topics, bus }: RetainedFlags, map: string | undefined): void {
  if (topics === undefined && bus !== undefined) throw new TuttiError('ERR_TUTTI_OPTION', '--bus needs --topics')
  if (topics !== undefined && map !== undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', 'pass either a map to print, or --topics')
  if (typeof topics === 'string') checkPattern(topics)
}

/** The retained values whose topics match, in the order of their publication. */
export async function retainedLines(
  group: Group,
  states: readonly StateInfo[],
  { topics, bus = 'bus', json }: RetainedFlags,
  signal: AbortSignal,
): Promise<string[]> {
  if (!states.some(({ name }) => name === TOPICS_PREFIX + bus)) {
    const advice = `\`tutti state ${group.name}\` lists its states`
    throw new TuttiError('ERR_TUTTI_OPTION', `the group has no bus '${bus}' with retained values: ${advice}`)
  }
  const { state } = await group.replicate(TOPICS_PREFIX + bus, { ...TOPICS_MACHINE, signal })
  const matcher = matcherOf(typeof topics === 'string' ? topics : '>')
  const lineOf = ({ topic, value, from }: RetainedValue): string =>
    json
      ? toJson({ topic, data: unpack(value), from: from.name })
      : `${valueText(topic)} => ${valueText(unpack(value))}`
  return [...state.values()].filter(({ topic }) => matcher.test(topic)).map(lineOf)
}
