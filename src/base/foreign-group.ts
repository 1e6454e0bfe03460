/** A process can load tutti twice, for example from two bundles. Each copy has another object here. */
export const THIS_COPY: object = {}

interface Joined {
  readonly internals: { readonly copy: object; warn(code: string, text: string): void }
}

const warned = new WeakSet<object>()

const PROBLEM =
  'this process has loaded two copies of tutti, and passes a group from one copy to the other. ' +
  'Locks can then fail, and other features can misbehave'
const REMEDY =
  "Load tutti only once. In Next.js, set `serverExternalPackages: ['tutti']`. " +
  'With another bundler, keep tutti out of the bundles. `npm ls tutti` shows whether it is installed twice'

/** Each entry point that takes a group calls this. Copies of tutti do not recognize each other's classes and errors. */
export function warnOfForeignGroup(group: Joined): void {
  // What is no group at all gets the entry point's own error.
  if (group?.internals === undefined || group.internals.copy === THIS_COPY || warned.has(group)) return
  warned.add(group)
  group.internals.warn('TUTTI_TWO_COPIES', `${PROBLEM}. ${REMEDY}`)
}
