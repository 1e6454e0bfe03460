import type { SeededRandom } from '../../../src/sim/random.js'

export const SIDES = ['east', 'west'] as const
export const CENTS = 400

/** The tables of one side, in a schema of that name. The role `clerk` may not delete items. */
export const schemaOf = (side: string): string => `
  DROP SCHEMA IF EXISTS ${side} CASCADE; CREATE SCHEMA ${side}; SET search_path = ${side};
  CREATE TABLE accounts (id int PRIMARY KEY, cents int NOT NULL CHECK (cents >= 0));
  CREATE TABLE items (id int PRIMARY KEY, version int NOT NULL DEFAULT 0);
  CREATE TABLE tags (code int UNIQUE DEFERRABLE INITIALLY DEFERRED, item int REFERENCES items DEFERRABLE INITIALLY DEFERRED);
  CREATE TABLE seats (seat int, id text);
  CREATE TABLE ledger (id text PRIMARY KEY, role text, isolation text, items bigint, cents bigint, has_previous bool);
  INSERT INTO accounts SELECT n, ${CENTS / 4} FROM generate_series(0, 3) n;
  INSERT INTO items SELECT generate_series(0, 5);
  GRANT USAGE ON SCHEMA ${side} TO app, clerk; GRANT ALL ON ALL TABLES IN SCHEMA ${side} TO app, clerk;
  REVOKE DELETE ON items FROM clerk`

export const TABLES = ['accounts', 'items', 'tags', 'seats', 'ledger']

export interface Plan {
  readonly id: string
  /** The first statement of both parts. */
  readonly isolation: string
  readonly parts: Readonly<Record<string, readonly string[]>>
}

/** A transfer, with random statements at both sides. Its ledger rows tell what it saw, such as the row of `previous`. */
export function planOf(random: SeededRandom, id: string, previous: string | undefined): Plan {
  const level = random.pick(['READ COMMITTED', 'REPEATABLE READ', 'SERIALIZABLE'])
  const cents = random.below(81) - 40
  const partOf = (side: string, rank: number): string[] => [
    `SET ${random.pick(['', 'LOCAL'])} search_path = ${side}`,
    ...random.pick([[], [], ['SET LOCAL ROLE clerk'], ['SET ROLE clerk']]),
    ...Array.from({ length: random.below(3) }, () => statementOf(random, id)),
    `UPDATE accounts SET cents = cents + ${rank === 0 ? cents : -cents} WHERE id = ${random.below(4)}`,
    `INSERT INTO ledger SELECT '${id}', current_user, current_setting('transaction_isolation'), (SELECT count(*) FROM items),
       (SELECT sum(cents) FROM accounts), ${previous === undefined} OR EXISTS (SELECT FROM ledger WHERE id = '${previous}')`,
  ]
  const parts = Object.fromEntries(SIDES.map((side, rank) => [side, partOf(side, rank)]))
  return { id, isolation: `SET TRANSACTION ISOLATION LEVEL ${level}`, parts }
}

function statementOf(random: SeededRandom, id: string): string {
  const [item, code, seat] = [random.below(12), random.below(12), random.below(30)]
  return random.pick([
    `INSERT INTO items VALUES (${item})`,
    `INSERT INTO items VALUES (${item}) ON CONFLICT (id) DO UPDATE SET version = items.version + 1`,
    `DELETE FROM items WHERE id = ${item}`,
    `INSERT INTO tags VALUES (${code}, ${item})`,
    `INSERT INTO tags VALUES (${code}, ${item}); INSERT INTO items VALUES (${item}) ON CONFLICT DO NOTHING`,
    `UPDATE tags SET code = 11 - code WHERE code IN (${code}, ${11 - code})`,
    `DELETE FROM tags WHERE code = ${code}`,
    `INSERT INTO seats SELECT ${seat}, '${id}' WHERE NOT EXISTS (SELECT FROM seats WHERE seat = ${seat})`,
    'SAVEPOINT s; DELETE FROM seats; ROLLBACK TO s',
  ])
}
