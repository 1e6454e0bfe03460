import type { Group } from '../group/group.js'
import type { GroupInternals } from '../group/internals.js'

/** The internals of a member of any release. Before 0.7 they are properties of the group, and some may be missing. */
export const internalsOf = (group: Group): Partial<GroupInternals> => group.internals ?? group
