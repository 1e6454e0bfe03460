// @module-tag slow

import { setTimeout as sleep } from 'node:timers/promises'
import pg from 'pg'
import { join } from 'tutti'
import { postgres } from 'tutti/postgresql'
import { type TransactionError, transactions } from 'tutti/transactions'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { SeededRandom } from '../../../src/sim/random.js'
import { freePort } from '../../ports.js'
import { SOAK } from '../../tier.js'
import { hasPgBouncer, startPgBouncer } from './pgbouncer.js'
import { Link } from './postgresql-link.js'
import { hasPostgres, PostgresServer } from './postgresql-server.js'
import { CENTS, type Plan, planOf, SIDES, schemaOf, TABLES } from './postgresql-workload.js'

const SEEDS = Array.from({ length: SOAK ? 30 : 2 }, (_, i) => i + 1)
const TRANSACTIONS = SOAK ? 400 : 40
const FAULTS = SOAK ? 12 : 2
const CALLERS = 20

describe.runIf(hasPostgres)('random SQL transactions', () => {
  let server: PostgresServer
  const rowsOf = (database: string, side: string, table: string) =>
    server.query(database, `SELECT * FROM ${side}.${table} AS row ORDER BY row::text`)

  beforeAll(async () => {
    server = new PostgresServer()
    await server.start(100)
    await server.query('postgres', 'CREATE ROLE clerk; CREATE ROLE app LOGIN IN ROLE clerk')
    for (const database of [...SIDES, 'single']) await server.query('postgres', `CREATE DATABASE ${database} OWNER app`)
  })
  afterAll(() => server.remove())

  /** Two members, each with transactions of two names on its database. Even seeds go through PgBouncer. */
  async function start(seed: number) {
    const isPooled = hasPgBouncer && seed % 2 === 0
    const link = await Link.to(
      isPooled ? await startPgBouncer(server, seed % 4 ? 'transaction' : 'session', 20) : server.port,
    )
    const network = { interface: '127.0.0.1', port: freePort(), expect: 2, failureTimeoutMs: 30_000, waiting() {} }
    const alerts: string[] = []
    const members = await Promise.all(
      SIDES.map(async side => {
        await server.query(side, schemaOf(side))
        const group = await join('bank', { ...network, name: side })
        group.on('error', ({ code, message }) => code === 'ERR_TUTTI_LISTENER' || alerts.push(message))
        const databases = ['payments', 'refunds'].map(() =>
          postgres<string[]>(server.url(side, 'app', link.port), async (client, statements) => {
            for (const statement of statements) await client.query(statement)
          }),
        )
        const options = { protocol: PROTOCOLS[seed % 3], prepareMsMax: 60_000 }
        const opened = await Promise.all(databases.map((each, i) => transactions(group, `${seed} ${i}`, each, options)))
        for (const each of opened) await each.waitFor(SIDES)
        return { group, databases, opened }
      }),
    )
    onTestFinished(async () => {
      for (const { group } of members) await group.leave()
      await Promise.all(members.flatMap(({ databases }) => databases.map(each => each.close())))
      link.close()
    })
    const callers = members.flatMap(({ opened }) => opened)
    /** Resolves with the reason for a refusal. */
    const call = (random: SeededRandom, { id, isolation, parts }: Plan): Promise<string | undefined> =>
      random
        .pick(callers)
        .transaction(Object.fromEntries(SIDES.map(side => [side, [isolation, ...parts[side]]])), { id })
        .then(
          () => undefined,
          (error: TransactionError) => (error.reason === 'refused' ? error.message : Promise.reject(error)),
        )
    const finished = async (): Promise<void> => {
      await expect.poll(() => callers.flatMap(each => each.pending())).toEqual([])
      expect([await server.query('east', 'SELECT gid FROM pg_prepared_xacts'), alerts]).toEqual([[], []])
    }
    return { link, call, finished }
  }

  /** Both parts in one plain transaction. Resolves with whether it committed. */
  async function runPlainly(client: pg.Client, { isolation, parts }: Plan): Promise<boolean> {
    const statements = SIDES.flatMap(side => [...parts[side], 'RESET ROLE'])
    try {
      await client.query(['BEGIN', isolation, ...statements, 'COMMIT'].join('; '))
      return true
    } catch {
      await client.query('ROLLBACK')
      return false
    }
  }

  test.each(SEEDS)('seed %i: one awaiting caller gets the results and rows of a single database', async seed => {
    const { call, finished } = await start(seed)
    const random = new SeededRandom(seed)
    await server.query('single', SIDES.map(schemaOf).join(';'))
    const single = new pg.Client(server.url('single', 'app'))
    await single.connect()
    onTestFinished(() => single.end())
    const runs: [Plan, refusal: string | undefined][] = []
    let previous: string | undefined
    for (let i = 0; i < TRANSACTIONS; i++) {
      const plan = planOf(random, `one-${i}`, previous)
      const refusal = await call(random, plan)
      runs.push([plan, refusal])
      if (refusal === undefined) previous = plan.id
    }
    await finished()
    for (const [plan, refusal] of runs)
      expect(await runPlainly(single, plan), `${refusal} ${JSON.stringify(plan)}`).toBe(refusal === undefined)
    expect(new Set(runs.map(([, refusal]) => refusal === undefined)).size).toBe(2)
    for (const side of SIDES)
      for (const table of TABLES) expect(await rowsOf(side, side, table)).toEqual(await rowsOf('single', side, table))
  })

  test.each(SEEDS)(
    'seed %i: twenty callers keep the invariants through crashes and cut connections',
    { timeout: 600_000 },
    async seed => {
      const { link, call, finished } = await start(seed)
      const random = new SeededRandom(seed)
      const [committed, refusals]: string[][] = [[], []]
      let isCalling = true
      const callers = Array.from({ length: CALLERS }, async (_, caller) => {
        const own = random.fork()
        for (let i = 0; isCalling; i++) {
          const plan = planOf(own, `${caller}-${i}`, committed.at(-1))
          const refusal = await call(own, plan)
          if (refusal === undefined) committed.push(plan.id)
          else await sleep(own.below(20), refusals.push(refusal))
        }
      })
      const progress = (goal = committed.length + 2) => expect.poll(() => committed.length).toBeGreaterThan(goal)
      try {
        for (let fault = 0; fault < FAULTS; fault++) {
          await progress()
          await sleep(random.below(20))
          if (fault % 2 === 0) link.cut()
          else await server.start(100, random.pick(['SIGINT', 'SIGQUIT'] as const))
        }
        await progress()
      } finally {
        isCalling = false
        await Promise.all(callers)
      }
      await finished()
      expect(refusals.filter(refusal => /prepareMsMax|deadlock/.test(refusal))).toEqual([])
      let total = 0
      for (const side of SIDES) {
        const ledger = await rowsOf(side, side, 'ledger')
        expect(ledger.map(({ id }) => id).sort()).toEqual(committed.toSorted())
        expect(ledger.filter(row => !row.has_previous)).toEqual([])
        for (const { cents } of await rowsOf(side, side, 'accounts')) total += Number(cents)
      }
      expect(total).toBe(2 * CENTS)
    },
  )
})
