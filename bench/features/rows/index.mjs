import { COMMANDS } from './commands.mjs'
import { COORDINATION } from './coordination.mjs'
import { INTEGRATIONS } from './integrations.mjs'
import { LARGE_STATES } from './large-states.mjs'
import { LOGS } from './logs.mjs'
import { MAPS } from './maps.mjs'
import { MESSAGES } from './messages.mjs'
import { SIMULATED } from './simulated.mjs'
import { TOPICS } from './topics.mjs'

/** bench/README.md describes the fields of a row. */
export const ROWS = [MESSAGES, TOPICS, MAPS, COORDINATION, LOGS, LARGE_STATES, INTEGRATIONS, COMMANDS, SIMULATED].flat()
