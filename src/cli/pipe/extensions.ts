import { BYZANTINE } from './byzantine.js'
import { callsExtension } from './calls.js'
import type { PipeExtension } from './extension.js'
import { mapExtension } from './map.js'
import { requestsExtension } from './requests.js'
import { streamsExtension } from './streams.js'
import { topicsExtension } from './topics.js'
import { transactionsExtension } from './transactions.js'

export const EXTENSIONS: readonly PipeExtension[] = [
  requestsExtension,
  callsExtension,
  transactionsExtension,
  topicsExtension,
  streamsExtension,
  mapExtension,
  BYZANTINE,
]
