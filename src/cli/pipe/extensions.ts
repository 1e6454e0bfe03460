import { BYZANTINE } from './byzantine.js'
import type { PipeExtension } from './extension.js'

export const EXTENSIONS: readonly PipeExtension[] = [BYZANTINE]
