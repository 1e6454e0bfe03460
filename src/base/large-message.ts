import { clause } from './prose.js'

/** The remedy of a join that waits for a large message. The group gives it only while the message makes progress. */
export const largeMessageRemedy = (senders: readonly string[]): string =>
  `${clause(senders, 'is', 'are')} sending a large message, which would start over if this member joined now. The ` +
  'group admits this member once that message has arrived. To avoid such waits, send large data as a stream'
