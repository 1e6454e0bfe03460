import { expect, test } from 'vitest'
import { isolationIn, transactionControlIn } from '../../src/integrations/postgresql/statements.js'

test.each([
  ['begin', 'BEGIN'],
  ['START TRANSACTION', 'START'],
  ['SELECT 1;;\ncommit;', 'COMMIT'],
  ['/* a /* nested */ comment */ -- and another\nEnd', 'END'],
  ['ROLLBACK AND CHAIN', 'ROLLBACK'],
  ["prepare /**/ transaction 'x'", 'PREPARE TRANSACTION'],
  ["SELECT '\\'; ABORT", 'ABORT'],
  ['SELECT a$b$, $1; COMMIT', 'COMMIT'],
  ['CREATE PROCEDURE p() BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END; COMMIT', 'COMMIT'],
  ["SELECT '; COMMIT', E'\\'; COMMIT', \"; COMMIT\", $a$ $$; COMMIT $a$ -- ; COMMIT", undefined],
  ['DO $$ BEGIN PERFORM 1; END $$', undefined],
  ['CREATE PROCEDURE p() BEGIN ATOMIC SELECT 1; END', undefined],
  ['SAVEPOINT s; ROLLBACK TO s; ROLLBACK WORK TO SAVEPOINT s; RELEASE s', undefined],
  ['PREPARE transactions AS SELECT 1', undefined],
  ["SELECT 'unterminated; /* $$", undefined],
  ['', undefined],
])('%j controls the transaction with %s', (text, keyword) => expect(transactionControlIn(text)).toBe(keyword))

test.each([
  ['set transaction isolation level repeatable read; SELECT 1', 'ISOLATION LEVEL REPEATABLE READ'],
  ['SET TRANSACTION READ ONLY, ISOLATION LEVEL READ COMMITTED', 'ISOLATION LEVEL READ COMMITTED'],
  ["SELECT 'SET TRANSACTION ISOLATION LEVEL SERIALIZABLE'", ''],
])('%j chooses %j', (text, clause) => expect(isolationIn(text)).toBe(clause))
