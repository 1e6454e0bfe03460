/**
 * Ends the process with code 1 if the member fails.
 * @param failed  resolves after the events 'error' and 'left' of a member that has failed
 */
export function exitOnFailure(failed: Promise<void>): void {
  // Node.js prints the warning about the failure in a later tick.
  void failed.then(() => setImmediate(() => process.exit(1)))
}
