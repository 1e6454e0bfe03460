import { Command } from 'commander'
import { type Group, type Health, type Member, type MemberReport, type StateInfo, TuttiError } from 'tutti'
import { ReplicatedMap } from 'tutti/map'
import { commonHealth } from '../base/health.js'
import { hasQuorum, type SeatInfo, seatsIn } from '../base/reports.js'
import { watchForStall } from '../integrations/stall.js'
import { describe, type PendingTransaction } from '../protocol/commit/entry.js'
import { LOCK_MACHINE, LOCK_STATE, type LockQueues, spellingsOf } from '../services/machines/lock.js'
import { MAP_PREFIX } from '../services/machines/map.js'
import { SHARD_LOCK_PREFIX, SHARDS_MACHINE, SHARDS_STATE } from '../services/machines/shards.js'
import { TRANSACTIONS_MACHINE, TRANSACTIONS_PREFIX } from '../services/machines/transactions.js'
import { dismiss, forget, hasHeuristic, withoutHeuristic } from '../services/transactions/operator.js'
import { table, wrapped } from './columns.js'
import { FAILED } from './exit.js'
import { healthTable } from './health-table.js'
import { addExclusiveOptions, addNetworkOptions, type NetworkFlags, positiveNumber } from './member-options.js'
import { visit, withOperator } from './operator/open.js'
import { memberTable, silentIn } from './operator/reports.js'
import { requireSeats, seatTable } from './operator/seats.js'
import { writeLine } from './output.js'
import { checkRetainedFlags, type RetainedFlags, retainedLines } from './retained.js'
import { shardLines, shardsIn } from './shard-lines.js'
import { print, printable } from './terminal.js'
import { toJson, valueText } from './values.js'
import { verificationReport } from './verify.js'

interface StateFlags extends NetworkFlags, RetainedFlags {
  readonly json?: boolean
  readonly seats?: boolean
  readonly verify?: boolean
  readonly drop?: string
  readonly acceptLoss?: string
  readonly forget?: string
  readonly dismiss?: string
  readonly timeout: number
}

interface LockInfo {
  readonly name: string
  readonly holder: string
  readonly token: bigint
  readonly waiting: readonly string[]
}

type TransactionInfo = PendingTransaction & { readonly name: string }

export function stateCommand(): Command {
  const command = new Command('state')
    .description('list the seats, states, locks, shards and transactions of a group, or print a map')
    .argument('<group>', 'name of the group')
    .argument('[map]', 'name of a map whose entries to print')
    .option('--json', 'print JSON: one object, or one line for each entry')
  addExclusiveOptions(command, {
    '--drop <state>': 'delete a state that no application has open',
    '--accept-loss <state>': 'stop waiting for holders that will not return',
    '--forget <member>': 'finish transactions without a member that will not return',
    '--dismiss <transaction>': 'finish a transaction with a heuristic outcome',
    '--seats': 'list only the seats, without joining',
    '--topics [pattern]': 'print the retained values of all topics, or of those that match',
    '--verify': 'compare the copies of all maps and state machines; exit with 1 if they differ or a server is absent',
  })
    .option('--bus <name>', 'with --topics: name of the bus (default: bus)')
    .option('--timeout <seconds>', 'give up after this time without progress', positiveNumber, 30)
    .addHelpText(
      'after',
      `
The command joins the group for a moment, without a vote. If the group has no
quorum, the command lists the members and their histories, and exits with 1.
For a Byzantine group, it lists only the members and their condition.

Examples:
  tutti state shop
  tutti state shop prices
  tutti state shop --verify
  tutti state shop --topics 'quotes.*'
  tutti state shop --drop 'map old-prices'
  tutti state shop --forget payments`,
    )
  return addNetworkOptions(command).action(runState)
}

async function runState(name: string, map: string | undefined, flags: StateFlags): Promise<void> {
  const target = flags.drop ?? flags.acceptLoss ?? flags.forget ?? flags.dismiss
  if (map !== undefined && target !== undefined)
    throw new TuttiError(
      'ERR_TUTTI_OPTION',
      'pass either a map to print, or --drop, --accept-loss, --forget or --dismiss',
    )
  if (map !== undefined && flags.verify)
    throw new TuttiError('ERR_TUTTI_OPTION', 'pass either a map to print, or --verify')
  checkRetainedFlags(flags, map)
  let visitor: Group | undefined
  const stop = new AbortController()
  const { signal } = stop
  watchForStall(
    () => visitor?.internals.progress ?? 0,
    flags.timeout * 1_000,
    () => stop.abort(),
  )
  const timedOut = (error: unknown): never => {
    throw signal.aborted
      ? new TuttiError('ERR_TUTTI_ABORTED', `no result from the group ${name} within ${flags.timeout} s`)
      : error
  }
  if (flags.seats) return showSeats(name, map, flags)
  const isOverview = (map ?? target ?? flags.topics ?? flags.verify) === undefined
  const reports = isOverview || flags.verify ? await surveyed(name, flags, signal) : []
  const health = commonHealth(reports.flatMap(({ health }) => health ?? []))
  if (health !== undefined && reports.every(({ health }) => health)) {
    if (isOverview) return showHealth(health, reports.some(hasQuorum), flags.json === true)
    const problem = `--verify cannot read the states of the Byzantine group ${name}, whose members compare them at each checkpoint`
    throw new TuttiError('ERR_TUTTI_UNSUPPORTED', `${problem}: \`tutti state ${name}\` shows its health`)
  }
  if (isOverview && reports.length > 0 && !reports.some(hasQuorum))
    return showStranded(name, reports, flags.json === true)
  const group = await visit(name, flags, signal).catch(timedOut)
  visitor = group
  // A slow reader of the output must not keep this member in the group.
  const lines = await query(group, map, flags, seatsIn(reports), signal)
    .catch(timedOut)
    .finally(() => group.leave())
  for (const line of lines) await writeLine(line)
}

function surveyed(name: string, flags: NetworkFlags, signal: AbortSignal): Promise<MemberReport[]> {
  const reports = withOperator(name, flags, operator => operator.survey(all => signal.aborted || all.some(hasQuorum)))
  // Ignore errors, because `join` reports the same ones, and unlike the survey it waits for a peer's name to resolve.
  return reports.catch(() => [])
}

async function showSeats(name: string, map: string | undefined, flags: StateFlags): Promise<void> {
  if (map !== undefined) throw new TuttiError('ERR_TUTTI_OPTION', 'pass either a map to print, or --seats')
  const reports = await withOperator(name, flags, operator => operator.find(all => all.some(hasQuorum)))
  const seats = requireSeats(name, reports)
  print(flags.json ? [toJson({ hasQuorum: reports.some(hasQuorum), seats })] : seatTable(seats))
}

const seatLines = (seats: readonly SeatInfo[]): string[] => (seats.length === 0 ? [] : [...seatTable(seats), ''])

const seatsField = (seats: readonly SeatInfo[]): { seats?: readonly SeatInfo[] } =>
  seats.length === 0 ? {} : { seats }

/** Prints the health of a Byzantine group, whose states only its members can read. */
function showHealth(health: Health, hasQuorum: boolean, isJson: boolean): void {
  print(isJson ? [toJson({ hasQuorum, health })] : healthTable(health))
  if (!hasQuorum) process.exitCode = FAILED
}

function showStranded(name: string, members: readonly MemberReport[], isJson: boolean): void {
  const seats = seatsIn(members)
  const advice = members.some(({ standing }) => standing?.history !== null)
    ? `has no quorum, so its states cannot be read. It continues when the missing members are back. If they are lost for good, run \`tutti reform ${name}\`.`
    : 'has not begun: it waits for more servers.'
  if (isJson) print([toJson({ hasQuorum: false, members, missing: silentIn(members), ...seatsField(seats) })])
  else print([...memberTable(members), '', ...seatLines(seats), ...wrapped(printable(`${name} ${advice}`))])
  process.exitCode = FAILED
}

async function query(
  group: Group,
  map: string | undefined,
  { json, drop, acceptLoss, forget: member, dismiss: id, topics, bus, verify }: StateFlags,
  seats: readonly SeatInfo[],
  signal: AbortSignal,
): Promise<Iterable<string>> {
  const states = await group.states({ signal })
  if (verify) {
    const verification = await group.internals.verifyStates({ signal })
    const scope = { states, seats, missingServers: group.internals.missingServers }
    const { hasPassed, lines } = verificationReport(verification, scope, json === true)
    if (!hasPassed) process.exitCode = FAILED
    return lines
  }
  if (topics !== undefined) return retainedLines(group, states, { topics, bus, json }, signal)
  const has = (name: string): boolean => states.some(state => state.name === name)
  // Accept the name of a map with or without the prefix that the list shows.
  const resolve = (name: string): string => (!has(name) && has(MAP_PREFIX + name) ? MAP_PREFIX + name : name)
  const done = (result: object, text: string): string[] => [json ? toJson(result) : printable(text)]
  if (drop !== undefined) {
    await group.dropState(resolve(drop), { signal })
    return done({ dropped: resolve(drop) }, `dropped ${resolve(drop)}`)
  }
  if (acceptLoss !== undefined) {
    if (states.find(({ name }) => name === resolve(acceptLoss))?.awaited.length === 0)
      throw new TuttiError('ERR_TUTTI_STATE', `${resolve(acceptLoss)} is not waiting for any absent holder`)
    await group.acceptLoss(resolve(acceptLoss), { signal })
    return done({ accepted: resolve(acceptLoss) }, `${resolve(acceptLoss)} no longer waits for absent holders`)
  }
  const tables = states.filter(({ name }) => name.startsWith(TRANSACTIONS_PREFIX))
  const openTable = (name: string) => group.replicate(name, { ...TRANSACTIONS_MACHINE, signal })
  // A table that no member has open is only in the logs, which this member cannot read.
  const readable = tables.filter(({ holders }) => holders.length > 0)
  if (member !== undefined) {
    let count = 0
    for (const { name } of readable) count += await forget(await openTable(name), group.view.members, member, signal)
    if (count === 0) throw new TuttiError('ERR_TUTTI_OPTION', `no transaction in an open table waits for '${member}'`)
    return done(
      { forgotten: member, transactions: count },
      `forgot ${member} in ${count} transaction${count === 1 ? '' : 's'}`,
    )
  }
  if (id !== undefined) {
    const replicas = await Promise.all(readable.map(({ name }) => openTable(name)))
    const affected = replicas.filter(({ state }) => hasHeuristic(state, id))
    if (affected.length === 0) throw withoutHeuristic(id)
    for (const replica of affected) await dismiss(replica, id, signal)
    return done({ dismissed: id }, `dismissed ${id}`)
  }
  if (map !== undefined) {
    const name = [MAP_PREFIX + map, map].find(name => name.startsWith(MAP_PREFIX) && has(name))
    if (name === undefined) {
      const problem = has(map)
        ? `the state '${map}' is not a map, and this command prints only the entries of maps`
        : `the group has no map '${map}': \`tutti state ${group.name}\` lists its states`
      throw new TuttiError('ERR_TUTTI_OPTION', problem)
    }
    return entryLines(await ReplicatedMap.open(group, name.slice(MAP_PREFIX.length), { signal }), json === true)
  }
  const isHeld = (table: string) => states.some(({ name, holders }) => name === table && holders.length > 0)
  const queues = isHeld(LOCK_STATE) ? (await group.replicate(LOCK_STATE, { ...LOCK_MACHINE, signal })).state : new Map()
  const sets = isHeld(SHARDS_STATE)
    ? (await group.replicate(SHARDS_STATE, { ...SHARDS_MACHINE, signal })).state
    : new Map()
  const locks = locksIn(queues, group.view.members)
  const shards = shardsIn(sets, queues, group.view.members)
  const members = group.view.members.flatMap(({ name, meta }) => (meta ? { name, meta } : []))
  const transactions: TransactionInfo[] = []
  for (const { name } of readable)
    for (const entry of (await openTable(name)).state.entries.values())
      transactions.push({ name: name.slice(TRANSACTIONS_PREFIX.length), ...describe(entry) })
  if (json)
    return [
      toJson({
        states,
        locks,
        transactions,
        ...seatsField(seats),
        ...(members.length > 0 && { members }),
        ...(shards.length > 0 && { shards }),
      }),
    ]
  return [
    ...seatLines(seats),
    ...metaLines(members),
    ...overviewLines(states, locks),
    ...shardLines(shards),
    ...transactionLines(transactions),
  ]
}

function metaLines(members: readonly Pick<Member, 'name' | 'meta'>[]): string[] {
  const rows = members.map(({ name, meta }) => [name, JSON.stringify(meta)])
  return rows.length === 0 ? [] : [...table([['MEMBER', 'META'], ...rows]), '']
}

function transactionLines(transactions: readonly TransactionInfo[]): string[] {
  if (transactions.length === 0) return []
  const rows = transactions.map(({ id, name, protocol, status, caller, waitsFor }) => [
    id,
    name,
    protocol,
    status,
    caller,
    waitsFor.join(', '),
  ])
  const notes = transactions.flatMap(
    ({ id, heuristic }) =>
      heuristic?.deviations.map(({ by, detail }) =>
        printable(`${id} ${heuristic.outcome}, but not at ${by}: ${detail}`),
      ) ?? [],
  )
  return [
    '',
    ...table([['TRANSACTION', 'NAME', 'PROTOCOL', 'STATUS', 'CALLER', 'WAITS FOR'], ...rows]),
    ...(notes.length === 0 ? [] : ['', ...notes, 'Repair the data, then pass each id to --dismiss.']),
  ]
}

function locksIn(state: LockQueues, members: readonly Member[]): LockInfo[] {
  const names = new Map(members.map(({ incarnation, name }) => [incarnation, name]))
  return [...state].flatMap(([name, queue]) => {
    const queues = spellingsOf(name)
      .flatMap(spelling => state.get(spelling) ?? [])
      .sort((a, b) => Number(a.token - b.token))
    if (queues[0] !== queue || String(name).startsWith(SHARD_LOCK_PREFIX)) return []
    const [holder, ...waiting] = queues.flatMap(({ claims }) =>
      claims.map(({ by }) => names.get(by) ?? '(former member)'),
    )
    return { name: String(name), holder, token: queue.token, waiting }
  })
}

function overviewLines(states: readonly StateInfo[], locks: readonly LockInfo[]): string[] {
  if (states.length === 0) return ['the group has no replicated states']
  const list = (names: readonly string[]): string => names.join(', ') || '-'
  const stateRows = states.map(({ name, version, holders, opening, awaited, bytes }) => [
    name,
    `${version}`,
    list(holders),
    list(opening),
    list(awaited),
    bytes === undefined ? '-' : sizeText(bytes),
  ])
  const lockRows = locks.map(({ name, holder, token, waiting }) => [name, holder, `${token}`, list(waiting)])
  return [
    ...table([['STATE', 'VERSION', 'HOLDERS', 'OPENING', 'WAITS FOR', 'SIZE'], ...stateRows]),
    ...(locks.length === 0 ? [] : ['', ...table([['LOCK', 'HOLDER', 'TOKEN', 'WAITING'], ...lockRows])]),
  ]
}

const sizeText = (bytes: number): string =>
  bytes < 1e6 ? `${Math.ceil(bytes / 1e3)} kB` : `${(bytes / 1e6).toFixed(1)} MB`

function* entryLines(map: ReplicatedMap<unknown>, isJson: boolean): Generator<string> {
  for (const [key, value] of map) {
    const { ttl, owner } = map.lifetimeOf(key)
    const notes = [
      ttl === undefined ? [] : `expires in ${(ttl / 1_000).toFixed(1)} s`,
      owner === undefined ? [] : `goes with ${owner}`,
    ].flat()
    const suffix = notes.length === 0 ? '' : printable(`  (${notes.join(', ')})`)
    yield isJson ? toJson({ key, value, ttl, owner }) : `${valueText(key)} => ${valueText(value)}${suffix}`
  }
}
