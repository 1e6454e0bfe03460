import type { History } from '../history.js'

/** The cases that the guarantees exclude. None applies to a group with logs. */
export const EXCEPTIONS = [
  'write lost with its last holder',
  'write lost after a report of a possible loss',
  'write lost to a group that wrote behind a partition',
  'write kept by a member that waits for a silent host',
  'write lost beside an older release',
  'lease in another lineage',
] as const
export type Exception = (typeof EXCEPTIONS)[number]

/** A violation, or a case that would be one without an exception. */
export type Finding = { readonly process: string; readonly what: string } | Exception

export type OutageChecker = (history: History) => Iterable<Finding>

export const at = ({ atMs }: { readonly atMs: number }): string => `at ${Math.round(atMs)} ms`
