// Topics and patterns follow NATS: they are tokens separated by dots. In a pattern, the token `*` matches any one
// token, and a final token `>` matches one or more. Within a longer token, both are ordinary characters. A
// wildcard also matches an empty token, as in `orders..new`.

import { inspect } from 'node:util'
import { TuttiError } from 'tutti'

const isWildcard = (token: string): boolean => token === '*' || token === '>'

export const hasWildcard = (topic: unknown): boolean => typeof topic === 'string' && topic.split('.').some(isWildcard)

/** A plain function gets only the data, so it could not tell the topics of a pattern apart. */
export function checkLiteralTopic(topic: string): void {
  if (!hasWildcard(topic)) return
  throw wrong(
    `bus.subscribe with a plain function takes one topic, but ${inspect(topic)} is a pattern. ` +
      `Write bus.subscribe(${inspect(topic)}, { callback: ({ topic, data }) => { ... } })`,
  )
}

export function checkPattern(pattern: string): void {
  const tokens = tokensOf('a pattern', pattern)
  if (tokens.slice(0, -1).includes('>')) throw wrong(`'>' must be the last token of a pattern: ${inspect(pattern)}`)
}

/** A token that is empty or a wildcard. */
const UNFIT_TOKEN = /(?:^|\.)[*>]?(?:\.|$)/

/** Rejects wildcards and empty tokens, because no pattern could select just such a topic. */
export function checkPlainTopic(what: string, topic: string): void {
  if (typeof topic === 'string' && !UNFIT_TOKEN.test(topic)) return
  if (tokensOf(what, topic).some(isWildcard)) throw wrong(`${what} cannot have a wildcard: ${inspect(topic)}`)
}

export const checkRetainedTopic = (topic: string): void => checkPlainTopic('a retained topic', topic)

export const checkRequestTopic = (topic: string): void => checkPlainTopic('the topic of a request', topic)

/** For testing many retained topics against one pattern. */
export function matcherOf(pattern: string): RegExp {
  const sourceOf = (token: string): string => (token === '*' ? '[^.]+' : token === '>' ? '.+' : RegExp.escape(token))
  return new RegExp(`^${pattern.split('.').map(sourceOf).join('\\.')}$`, 's')
}

function tokensOf(what: string, text: string): string[] {
  const tokens = typeof text === 'string' ? text.split('.') : ['']
  if (!tokens.includes('')) return tokens
  throw wrong(`${what} must be a string of tokens between dots, none of them empty, not ${inspect(text)}`)
}

const wrong = (message: string): TuttiError => new TuttiError('ERR_TUTTI_OPTION', message)
