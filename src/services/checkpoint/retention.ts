import type { IsReadable, Retention, Shortening } from '../../base/archive.js'
import { messageOf } from '../../base/errors.js'
import type { ClockPort } from '../../base/ports.js'
import { sizeText } from '../../base/prose.js'
import { warn } from '../../runtime/logger.js'
import type { CheckedOptions } from '../../runtime/options.js'

/** The default of `log.keepMs`. */
const KEEP_MS = 86_400_000

/** The service that reads and extends the history. */
interface HistoryUser {
  /** Whether a subscription has read from this log. */
  readonly isUsed: boolean
  readonly backfill: { readonly isReadable: IsReadable; onShortened(): void }
}

/**
 * The retention that the options ask for. It warns once of each cause that shortens the history.
 * @param feed  undefined in a Byzantine group, whose log has no history
 */
export function retentionOf(
  options: CheckedOptions,
  clock: Pick<ClockPort, 'timeOfDay'>,
  feed: () => HistoryUser | undefined,
): Retention {
  const { keepMs, keepBytes } = options.log ?? {}
  const reported = new Set<Shortening['cause']>()
  return {
    keepMs: keepMs ?? KEEP_MS,
    keepBytes,
    isReadable: messages => feed()!.backfill.isReadable(messages),
    timeOfDay: () => clock.timeOfDay(),
    onShortened(shortening) {
      if (shortening.cause === 'failure') feed()?.backfill.onShortened()
      // Every busy group reaches the default size, even if nobody wants its history.
      const isExpected = shortening.cause === 'size' && (keepMs ?? keepBytes) === undefined && !feed()?.isUsed
      if (isExpected || reported.has(shortening.cause)) return
      reported.add(shortening.cause)
      const problem = 'subscriptions with `from` cannot read as far back in this log as log.keepMs asks'
      warn(options, 'TUTTI_HISTORY_SHORT', `${problem}, because ${causeOf(shortening)}`)
    },
  }
}

function causeOf(shortening: Shortening): string {
  if (shortening.cause === 'full') return 'its disk was full. Enlarge the volume, or lower log.keepBytes'
  if (shortening.cause === 'failure')
    return `it cannot use a file of old messages. The group's state is not affected. The error was: ${messageOf(shortening.error)}`
  return `its old messages have reached ${sizeText(shortening.bytesMax)}. Raise log.keepBytes, or lower log.keepMs`
}
