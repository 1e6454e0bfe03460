import { BYZANTINE } from './byzantine.js'
import { callsExtension } from './calls.js'
import type { PipeExtension } from './extension.js'

export const EXTENSIONS: readonly PipeExtension[] = [callsExtension, BYZANTINE]
