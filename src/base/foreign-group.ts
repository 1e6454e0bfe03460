import { optionError } from './errors.js'

/** A process can load tutti twice, for example from two bundles. Each copy has another object here. */
export const THIS_COPY: object = {}

const TWO_COPIES =
  'this process has loaded two copies of tutti, and passes a group from one copy to the other. Load tutti only once. ' +
  "In Next.js, set `serverExternalPackages: ['tutti']`. With another bundler, keep tutti out of the bundles. " +
  '`npm ls tutti` shows whether it is installed twice'

/**
 * Each entry point that takes a group calls this. Copies of tutti do not recognize each other's classes and errors.
 * A promise passes, so the caller must check its result too. What is no group at all gets the entry point's own error.
 *
 * @throws TuttiError if another copy has joined the group
 */
export function refuseForeignGroup(group: object): void {
  const internals = (group as { readonly internals?: { readonly copy?: object } } | undefined)?.internals
  if (internals !== undefined && internals.copy !== THIS_COPY) throw optionError(TWO_COPIES)
}
