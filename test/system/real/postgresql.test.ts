import { type ChildProcess, fork } from 'node:child_process'
import { randomInt, randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { PoolConfig } from 'pg'
import { join as joinGroup } from 'tutti'
import { postgres, type Work } from 'tutti/postgresql'
import { transactions } from 'tutti/transactions'
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { PROTOCOLS } from '../../../src/protocol/commit/decision.js'
import { freePort } from '../../ports.js'
import { expectShown } from '../../repo/docs/outputs.js'
import { SOAK } from '../../tier.js'
import { warningsOf } from '../../warnings/warnings.js'
import { examples, killExamples } from '../examples/example.js'
import { Link } from './postgresql-link.js'
import { hasPostgres, PostgresServer } from './postgresql-server.js'

const ROUNDS = SOAK ? 30 : 3
const BANKS = ['east', 'west']
const scope = "'; DROP TABLE accounts; --"
const newTx = (signal = new AbortController().signal) => ({
  id: `${randomUUID()}\\'; DROP TABLE accounts; --`,
  scope,
  signal,
})
const deposit: Work<number> = (client, cents) =>
  client.query("UPDATE accounts SET cents = cents + $1 WHERE name = 'ann'", [cents])

function temporaryDir(): string {
  const dir = mkdtempSync(join(tmpdir(), 'tutti-bank-'))
  onTestFinished(() => rmSync(dir, { recursive: true, maxRetries: 5 }))
  return dir
}

test('postgres refuses wrong arguments', () => {
  for (const args of [[undefined, deposit], ['', deposit], [{ query() {} }, deposit], [{ max: 1 }, deposit], [{}]])
    expect(() => Reflect.apply(postgres, null, args)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
})

describe.runIf(hasPostgres)('with a PostgreSQL server', { tags: 'slow' }, () => {
  let server: PostgresServer
  const prepared = () => server.query('east', 'SELECT gid FROM pg_prepared_xacts')
  const sumOf = async (bank: string) => Number((await server.query(bank, 'SELECT sum(cents) FROM accounts'))[0].sum)
  const total = async () => (await sumOf('east')) + (await sumOf('west'))
  const open = async (work = deposit, config: PoolConfig = {}) => {
    const database = postgres({ connectionString: server.url('east'), ...config }, work)
    onTestFinished(() => database.close())
    await database.recover(scope)
    return database
  }

  const ageHorizons = () =>
    server.query('east', "UPDATE tutti_committed SET at = now() - interval '1 minute' WHERE gid LIKE 'horizon %'")

  beforeAll(async () => {
    server = new PostgresServer()
    await server.start(100)
    for (const bank of BANKS) {
      await server.query('postgres', `CREATE DATABASE ${bank}`)
      await server.query(
        bank,
        `CREATE TABLE accounts (name text PRIMARY KEY, cents int NOT NULL CHECK (cents >= 0));
         CREATE TABLE bookings (id text PRIMARY KEY);
         INSERT INTO accounts VALUES ('ann', 100000), ('bob', 100000)`,
      )
    }
  }, 120_000)
  afterAll(() => server.remove(), 60_000)

  test('a prepare that begins after the abort, or is overtaken by it, holds nothing (T8)', async () => {
    const [working, resume] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const [late, overtaken] = [newTx(), newTx()]
    const successor = await open()
    await successor.abort(late)
    await expect(successor.prepare(1, late)).rejects.toThrow('has aborted already')
    const paused = await open(async (...args) => {
      await deposit(...args)
      working.resolve()
      await resume.promise
    })
    const preparing = paused.prepare(1, overtaken)
    await working.promise
    await successor.abort(overtaken)
    resume.resolve()
    await expect(preparing).rejects.toThrow()
    expect(await prepared()).toEqual([])
  })

  test('a server without prepared transactions gets a clear error', async () => {
    await server.start(0)
    await expect(open()).rejects.toThrow('has max_prepared_transactions = 0')
    await server.start(100)
  })

  test('a prepared part survives a restart of the server, and commits once', async () => {
    const [database, tx, before] = [await open(), newTx(), await total()]
    await database.prepare(5, tx)
    await server.start(100)
    expect([await database.recover(scope), await database.recover('other'), await total()]).toEqual([
      [tx.id],
      [],
      before,
    ])
    await database.commit(tx)
    await database.commit(tx)
    expect(await total()).toBe(before + 5)
  })

  test('a failed statement is a no even if the application swallows it, and a signal ends the wait for a row', async () => {
    const careless = await open(client => client.query('SELECT 1 / 0').catch(() => {}))
    await expect(careless.prepare(1, newTx())).rejects.toThrow('a statement of the part failed')
    const [database, holder] = [await open(), newTx()]
    await database.prepare(1, holder)
    const waiter = newTx(AbortSignal.timeout(200))
    await expect(database.prepare(1, waiter)).rejects.toMatchObject({ name: 'AbortError' })
    for (const tx of [waiter, holder, holder]) await database.abort(tx)
    expect(await prepared()).toEqual([])
  })

  test('a part that was finished by hand the other way has a heuristic outcome (T15)', async () => {
    const database = await open()
    for (const [verb, same, other] of [
      ['ROLLBACK', 'abort', 'commit'],
      ['COMMIT', 'commit', 'abort'],
    ] as const) {
      const tx = { ...newTx(), id: randomUUID() }
      await database.prepare(1, tx)
      await server.query('east', `${verb} PREPARED '${(await prepared())[0].gid}'`)
      await expect(database[other](tx)).rejects.toMatchObject({ code: 'ERR_TUTTI_HEURISTIC' })
      await database[same](tx)
    }
  })

  test('a commit that 0.2 has finished without a marker is not lost, but one of a later run is', async () => {
    const tx = { ...newTx(), scope: 'upgraded' }
    const restart = async () => {
      const database = await open()
      await database.recover(tx.scope)
      return database
    }
    await (await restart()).commit(tx)
    await expect((await restart()).commit(tx)).rejects.toMatchObject({ code: 'ERR_TUTTI_HEURISTIC' })
  })

  test('a part cannot end its transaction, or use the client afterwards (T16)', async () => {
    const before = await total()
    let kept: Parameters<Work<number>>[0]
    const works: Work<number>[] = [
      async (client, ...rest) => {
        await client.query('begin').catch(() => {})
        await Promise.resolve(deposit(client, ...rest)).catch(() => {})
      },
      client => client.query({ text: 'UPDATE accounts SET cents = cents + 1; /* done */ COMMIT' }),
      client => new Promise(resolve => client.query('END', resolve)),
    ]
    for (const work of works) await expect((await open(work)).prepare(1, newTx())).rejects.toThrow('must not send')
    const [nested, tx] = [
      await open(client => {
        kept = client
        return client.query("SAVEPOINT s; UPDATE accounts SET cents = 0; ROLLBACK TO s; SELECT '; COMMIT'")
      }),
      newTx(),
    ]
    await nested.prepare(1, tx)
    await expect(kept!.query('DELETE FROM accounts')).rejects.toThrow('the part has ended')
    await nested.commit(tx)
    expect([await total(), await prepared()]).toEqual([before, []])
  })

  test('a part chooses its isolation level, role and settings, and the next one starts afresh', async () => {
    await server.query(
      'east',
      `CREATE ROLE customer; CREATE ROLE app LOGIN IN ROLE customer; GRANT ALL ON tutti_aborted, tutti_committed TO app`,
    )
    const seen: unknown[] = []
    const show = `SELECT concat_ws(' ', current_setting('transaction_isolation'), current_user,
      current_setting('search_path'), current_setting('work_mem')) AS all`
    const statements = [
      'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE; SET LOCAL ROLE customer',
      "SET ROLE customer; SET search_path = nowhere; SET work_mem = '1MB'",
      'SELECT',
    ]
    const database = await open(
      async (client, i) => {
        await client.query(statements[i])
        seen.push((await client.query(show)).rows[0].all)
      },
      {
        connectionString: server.url('east', 'app'),
        options: '-c search_path=public',
        onConnect: client => client.query("SET work_mem = '7MB'"),
      },
    )
    for (const i of statements.keys()) {
      const tx = newTx()
      await database.prepare(i, tx)
      await database.commit(tx)
    }
    expect(seen).toEqual([
      'serializable customer public 7MB',
      'read committed customer nowhere 1MB',
      'read committed app public 7MB',
    ])
  })

  describe('with login roles in a group role', () => {
    const as = (role: string, work = deposit) => open(work, { connectionString: server.url('east', role) })

    beforeAll(async () => {
      const database = postgres(server.url('east'), deposit)
      await Promise.resolve(database.recover(scope)).finally(() => database.close())
      await server.query(
        'east',
        `CREATE ROLE bank; GRANT ALL ON accounts, tutti_aborted, tutti_committed TO bank;
         CREATE ROLE blue LOGIN IN ROLE bank; CREATE ROLE green LOGIN IN ROLE bank;
         CREATE ROLE red LOGIN IN ROLE bank; ALTER ROLE red SET role = bank;
         CREATE ROLE pink LOGIN NOINHERIT IN ROLE bank; ALTER ROLE pink SET role = bank`,
      )
    })

    /** Leaves a session of that role in the middle of a part. */
    async function hang(role: string) {
      const [working, stop] = [Promise.withResolvers<void>(), new AbortController()]
      const dead = await as(role, async (...args) => {
        await deposit(...args)
        working.resolve()
        await new Promise(() => {})
      })
      const tx = newTx(stop.signal)
      Promise.resolve(dead.prepare(1, tx)).catch(() => {})
      onTestFinished(() => stop.abort())
      await working.promise
      return tx
    }

    test('abort ends the session of a dead host', async () => {
      await (await as('red')).abort(await hang('red'))
      await server.query('east', 'SELECT FROM accounts FOR UPDATE NOWAIT')
    })

    test('abort names the privilege that it lacks to end the session of another login role', async () => {
      const [successor, tx] = [await as('pink'), await hang('red')]
      await expect(successor.abort(tx)).rejects.toThrow(/the role red .*Grant pg_signal_backend/)
      await server.query('east', 'GRANT pg_signal_backend TO bank')
      await successor.abort(tx)
    })

    test.each(['commit', 'abort'] as const)('%s names the role that has prepared the part', async finish => {
      const [before, after, tx] = [await as('blue'), await as('green'), newTx()]
      await before.prepare(0, tx)
      await expect(after[finish](tx)).rejects.toThrow('connect as blue again')
      await before[finish](tx)
    })

    test('a login role finishes the part of another one if both take the group role', async () => {
      const tx = newTx()
      await (await as('red')).prepare(0, tx)
      await (await as('pink')).commit(tx)
      expect(await prepared()).toEqual([])
    })
  })

  test('opening names a missing table or privilege, with the statements that mend it', async () => {
    const config = { connectionString: server.url('west', 'guest') }
    await server.query('west', 'CREATE ROLE guest LOGIN; REVOKE CREATE ON SCHEMA public FROM PUBLIC')
    await expect(open(deposit, config)).rejects.toThrow('run CREATE TABLE tutti_aborted')
    await server.query(
      'west',
      `CREATE TABLE tutti_aborted (gid text PRIMARY KEY, at timestamptz NOT NULL DEFAULT now());
       GRANT SELECT, INSERT ON tutti_aborted TO guest`,
    )
    await expect(open(deposit, config)).rejects.toThrow('run GRANT UPDATE, DELETE ON public.tutti_aborted TO guest')
    await server.query('west', 'GRANT ALL ON tutti_aborted TO guest')
    const refusal = await open(deposit, config).catch(error => error)
    expect(refusal).toMatchObject({
      code: 'ERR_TUTTI_OPTION',
      message: expect.stringContaining('lacks tutti_committed'),
    })
    await server.query('west', refusal.message.split(', run ')[1])
    const [database, tx] = [await open(() => {}, config), newTx()]
    await database.prepare(1, tx)
    await database.commit(tx)
    await database.commit(tx)
  })

  test('a part whose function resolves with false votes no, and changes nothing', async () => {
    const database = await open(async (client, cents, tx) => (await deposit(client, cents, tx)) === undefined)
    const before = await total()
    await expect(database.prepare(1, newTx())).rejects.toThrow('returned false')
    expect([await prepared(), await total()]).toEqual([[], before])
  })

  test('unrelated serializable parts do not conflict', async () => {
    const options = '-c default_transaction_isolation=serializable'
    const database = await open((client, n) => client.query('INSERT INTO bookings VALUES ($1)', [n]), { options })
    const txs = Array.from({ length: 8 }, () => newTx())
    await Promise.all(txs.map((tx, i) => database.prepare(i, tx)))
    for (const tx of txs) await database.abort(tx)
  })

  test('a commit on a connection that has died in silence fails, and its repetition succeeds', async () => {
    const link = await Link.to(server.port)
    onTestFinished(() => link.close())
    const config = { connectionString: server.url('east', 'test', link.port), query_timeout: 1_000, max: 2 }
    const [database, tx, before] = [await open(deposit, config), newTx(), await total()]
    await database.prepare(5, tx)
    link.silence()
    await expect(database.commit(tx)).rejects.toThrow('timeout')
    await expect.poll(() => Promise.resolve(database.commit(tx)).then(total)).toBe(before + 5)
  })

  test('pruning keeps recent markers, and those of other participants', async () => {
    const [database, held] = [await open(() => {}), newTx()]
    const now = vi.spyOn(performance, 'now')
    onTestFinished(() => now.mockRestore())
    await database.prepare(1, held)
    const prefix = String((await prepared())[0].gid).slice(0, 23)
    await server.query(
      'east',
      `INSERT INTO tutti_committed VALUES ('${prefix}old', now() - interval '2 hours'), ('other', now() - interval '1 year')`,
    )
    await database.commit(held)
    const old = () => server.query('east', "SELECT gid FROM tutti_committed WHERE at < now() - interval '1 hour'")
    let nowMs = performance.now()
    await expect
      .poll(async () => {
        const tx = newTx()
        nowMs += 61_000
        now.mockReturnValue(nowMs)
        await database.prepare(1, tx)
        await database.commit(tx)
        await ageHorizons()
        return old()
      })
      .toEqual([{ gid: 'other' }])
    await database.commit(held)
  })

  test('processes that each run one part prune the markers, a minute after they have noted a horizon', async () => {
    const markers = async () =>
      (await server.query('east', "SELECT FROM tutti_committed WHERE gid LIKE '%brief'")).length
    const live = async () => {
      const [database, tx] = [await open(() => {}), { ...newTx(), scope: 'jobs', id: `${randomUUID()} brief` }]
      await database.prepare(1, tx)
      await database.commit(tx)
      await database.close()
    }
    await live()
    await server.query('east', "UPDATE tutti_committed SET at = now() - interval '2 hours' WHERE gid LIKE '%brief'")
    await live()
    expect(await markers()).toBe(2)
    await ageHorizons()
    await live()
    expect(await markers()).toBe(2)
  })

  test('pruning that fails again and again is reported', async () => {
    const database = await open(() => {})
    await server.query(
      'east',
      `CREATE FUNCTION refuse() RETURNS trigger AS $$ BEGIN RAISE 'append only'; END $$ LANGUAGE plpgsql;
       CREATE TRIGGER refuse BEFORE DELETE ON tutti_committed EXECUTE FUNCTION refuse()`,
    )
    const now = vi.spyOn(performance, 'now')
    onTestFinished(async () => {
      vi.restoreAllMocks()
      await server.query('east', 'DROP FUNCTION refuse CASCADE')
    })
    let nowMs = performance.now()
    await expect
      .poll(
        async () => {
          const tx = newTx()
          nowMs += 61_000
          now.mockReturnValue(nowMs)
          await database.prepare(1, tx)
          await database.commit(tx)
          await ageHorizons()
          return warningsOf('TUTTI_PRUNING')
        },
        { timeout: 10_000 },
      )
      .toEqual([expect.stringContaining('append only')])
  })

  test('the example of the guide transfers money, and refuses an overdraft', async () => {
    const [cwd, port, before] = [temporaryDir(), freePort(), await sumOf('west')]
    onTestFinished(killExamples)
    const options = { port, failureTimeoutMs: 10_000 }
    const [east, west] = BANKS.map(bank =>
      examples({ cwd, join: options, env: { DATABASE_URL: server.url(bank) } })('postgresql/bank.mjs', bank),
    )
    const flags = `--name witness --servers 3 --log log-witness --interface 127.0.0.1 --port ${port}`.split(' ')
    const witness = fork(join(import.meta.dirname, '../../../dist/src/cli/main.js'), ['witness', 'bank', ...flags], {
      cwd,
      execArgv: [],
      silent: true,
    })
    onTestFinished(() => void witness.kill('SIGKILL'))
    await east.shows('type an account')
    east.type('ann bob 300\nann bob 999999')
    await east.shows(/committed .*refused by east: .*check constraint/s)
    expectShown('docs/integrations/postgresql.md', 'transfers', east.output)
    expect([await west.end(), await east.end(), await sumOf('west'), await prepared()]).toEqual([
      0,
      0,
      before + 300,
      [],
    ])
  })

  test('a retry does not roll back the part of a transaction whose outcome the group has lost (T13)', async () => {
    const [id, before] = [randomUUID(), await total()]
    /** A new group without logs. `commit` can replace the handler of west. */
    async function startBanks(commit?: () => Promise<void>) {
      const network = { interface: '127.0.0.1', port: freePort(), expect: 2, failureTimeoutMs: 30_000, waiting() {} }
      const errors: string[] = []
      const groups = await Promise.all(BANKS.map(name => joinGroup('bank', { name, ...network })))
      const databases = BANKS.map(name => postgres({ connectionString: server.url(name) }, deposit))
      if (commit) databases[1].commit = commit
      const stop = async () => {
        await Promise.all(groups.map(group => group.leave()))
        await Promise.all(databases.map(database => database.close()))
      }
      for (const group of groups) group.on('error', ({ code }) => errors.push(`${group.self.name} ${code}`))
      const east = await transactions(groups[0], 'transfers', databases[0])
      const result = east.waitFor(BANKS).then(() => east.transaction({ east: -300, west: 300 }, { id }))
      const settled = result.catch(error => error)
      await transactions(groups[1], 'transfers', databases[1])
      return { result: await settled, errors, stop }
    }

    const first = await startBanks(() => new Promise(() => {}))
    await expect.poll(total).toBe(before - 300)
    await first.stop()
    const second = await startBanks()
    onTestFinished(second.stop)
    expect(second.result).toMatchObject({ code: 'ERR_TUTTI_FATE_UNKNOWN' })
    await expect.poll(() => second.errors).toEqual(['west ERR_TUTTI_FATE_UNKNOWN'])
    await server.query('west', `COMMIT PREPARED '${(await prepared())[0].gid}'`)
    expect([await total(), await prepared()]).toEqual([before, []])
  })

  test(`transfers keep the total through ${ROUNDS} rounds of kill -9`, { timeout: 600_000 }, async () => {
    const [dir, port, before] = [temporaryDir(), freePort(), await total()]
    const names = ['caller', ...BANKS]
    const running = new Map<string, ChildProcess>()
    const confirmed: (string | null)[] = []
    const start = (name: string, protocol: string): void => {
      const url = name === 'caller' ? undefined : server.url(name)
      const settings = { name, port, protocol, url, log: { dir: join(dir, name) } }
      const child = fork(join(import.meta.dirname, 'postgresql-member.mjs'), [JSON.stringify(settings)], {
        execArgv: [],
      })
      running.set(
        name,
        child.on('message', id => confirmed.push(id as string)),
      )
    }
    const kill = (victims: string[]) =>
      Promise.all(victims.map(name => running.get(name)!.kill('SIGKILL') && once(running.get(name)!, 'exit')))
    const progress = (goal = confirmed.length + 10) => expect.poll(() => confirmed.length).toBeGreaterThan(goal)
    onTestFinished(async () => void (await kill(names)))

    let inDoubt = 0
    for (const name of names) start(name, 'group')
    for (let round = 0; round < ROUNDS; round++) {
      await progress()
      await sleep(randomInt(20))
      const victims = [['caller'], [BANKS[round % 2]], names][round % 3]
      await kill(victims)
      inDoubt += (await prepared()).length
      for (const name of victims) start(name, PROTOCOLS[(1 + round + Math.floor(round / 3)) % 3])
    }
    await progress()
    running.get('caller')!.send('stop')
    await expect.poll(() => confirmed.at(-1)).toBeNull()
    await expect.poll(prepared).toEqual([])

    const [east, west] = await Promise.all(BANKS.map(bank => server.query(bank, 'SELECT id FROM bookings ORDER BY id')))
    const booked = new Set(east.map(({ id }) => id))
    expect(await total()).toBe(before)
    expect(west).toEqual(east)
    expect(confirmed.slice(0, -1).filter(id => !booked.has(id))).toEqual([])
    if (SOAK) expect(inDoubt).toBeGreaterThan(0)
  })
})
