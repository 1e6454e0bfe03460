import { type MemberReport, TuttiError } from 'tutti'
import { hasQuorum } from '../../base/reports.js'
import type { Operator } from './operator.js'
import { silentIn } from './reports.js'

export const BYZANTINE_REMEDY =
  'to back up a Byzantine group, stop one member, and run `tutti backup --log DIR FILE --members KEYS` there'

/**
 * Returns the names of the members that can send a backup, the best one first. Of those with the longest history,
 * the most senior comes last, because it is the sequencer.
 * @param from  the only member to consider
 * @throws TuttiError that says why there is none
 */
export async function backupSources(operator: Operator, from?: string): Promise<string[]> {
  const { group } = operator
  const stopped = 'stop a member, and run `tutti backup --log DIR FILE` there'
  const isComplete = (reports: readonly MemberReport[]) => reports.some(hasQuorum) && silentIn(reports).length === 0
  const reports = await operator.find(isComplete).catch(error => {
    if (error.code !== 'ERR_TUTTI_UNSUPPORTED') throw error
    throw new TuttiError(error.code, `${error.message}: ${BYZANTINE_REMEDY}`)
  })
  const running = reports.filter(hasQuorum)
  if (running.length === 0)
    throw new TuttiError('ERR_TUTTI_QUORUM', `${group} has no quorum: start the missing members, or ${stopped}`)
  const apart = running.find(({ place }) => place?.lineage !== running[0].place?.lineage)
  if (apart !== undefined) {
    const problem = `${running[0].name} and ${apart.name} are in two different groups named ${group}`
    throw new TuttiError('ERR_TUTTI_LINEAGE', `${problem}: stop one of the groups, or ${stopped}`)
  }
  const considered = running.filter(({ name }) => from === undefined || name === from)
  if (considered.length === 0) throw new TuttiError('ERR_TUTTI_NOT_MEMBER', `no member '${from}' of ${group} answers`)
  const sources = considered.filter(({ standing }) => standing?.history?.isLogged)
  if (sources.length === 0)
    throw new TuttiError('ERR_TUTTI_OPTION', `${from ?? group} keeps no log, and a backup is a copy of a log`)
  // A member without a vote may still be receiving the log.
  const merit = ({ voter, standing }: MemberReport) => 2 * Number(voter) + Number(!standing?.isWitness)
  const lacked = ({ history }: MemberReport): number => history?.index ?? 0
  const isWhole = ({ history }: MemberReport): number => Number((history?.state ?? 'whole') === 'whole')
  return sources
    .sort(
      (a, b) =>
        isWhole(b) - isWhole(a) || merit(b) - merit(a) || lacked(a) - lacked(b) || b.place!.rank - a.place!.rank,
    )
    .map(({ name }) => name)
}
