import { expect, it } from 'vitest'
import { paxosValidity } from '../../../src/sim/checkers/paxos-validity.js'
import { judgeOf } from './judge.js'

const whatIsWrong = judgeOf(paxosValidity)

const first = `
  a promises 1.0 as 0
  b promises 1.0 as 1
  a proposes X in 1.0 to 0 1 2
  a votes in 1.0 as 0
  b votes in 1.0 as 1`

it('catches a vote in a ballot without a proposal', () => {
  expect(whatIsWrong('b votes in 1.0 as 1')).toEqual([
    'b voted in ballot 1.0, in which nothing was proposed (view tag 7)',
  ])
})

it('catches a decision for a value that no member proposed', () => {
  expect(
    whatIsWrong(`${first}
      b decides Z`),
  ).toEqual(['b decided Z, which no member proposed (view tag 7)'])
})

it('lets a member decide alone whose vote is a quorum', () => {
  expect(whatIsWrong('a decides X')).toEqual([])
  expect(
    whatIsWrong(`
      a promises 1.0 as 0
      a proposes X in 1.0 to 0 1
      a decides Z`),
  ).toEqual([])
})

it('catches a promise that reports a vote for another value', () => {
  expect(
    whatIsWrong(`${first}
      b promises 2.2 as 1 with Z in 1.0`),
  ).toEqual(['b promised ballot 2.2 with a vote for Z in 1.0, in which X was proposed (view tag 7)'])
  expect(whatIsWrong('b promises 2.2 as 1 with Z in 1.0')).toHaveLength(1)
})

it('lets a proposer report its own vote, which is not on the wire', () => {
  expect(whatIsWrong('a promises 2.2 as 0 with Z in 1.0')).toEqual([])
})

it('catches a proposal without a quorum of promises', () => {
  expect(
    whatIsWrong(`
      a promises 1.0 as 0
      a proposes X in 1.0 to 0 1 2`),
  ).toEqual(['a proposed X in ballot 1.0 without the promises of a quorum (view tag 7)'])
  expect(
    whatIsWrong(`
      b promises 1.1 as 1
      c promises 1.1 as 2
      b proposes X in 1.1 to 0 1 2 3`),
  ).toHaveLength(1)
})

it('lets survivors found a lineage, unless their proposer has promised a member that is not among them', () => {
  const survivors = (earlier: string) => `
      a promises ${earlier} as 0
      a promises 2.0 as 0
      b promises 2.0 as 1
      a founds X in 2.0 to 0 1 2 3 4`
  expect(whatIsWrong(survivors('1.1'))).toEqual([])
  expect(whatIsWrong(survivors('1.2'))).toEqual([
    'a proposed X in ballot 2.0 without the promises of a quorum (view tag 7)',
  ])
})

it('catches three survivors that decide without a proposal', () => {
  expect(whatIsWrong('a decides X for 2 survivors')).toEqual([])
  expect(whatIsWrong('a decides X for 3 survivors')).toEqual(['a decided X, which no member proposed (view tag 7)'])
})

it('catches a proposal that differs from the value in the promises', () => {
  expect(
    whatIsWrong(`${first}
      c promises 2.2 as 2
      b promises 2.2 as 1 with X in 1.0
      c proposes Y in 2.2 to 0 1 2`),
  ).toEqual(['c proposed Y in ballot 2.2, although the promises report X in 1.0 (view tag 7)'])
})

it('catches a proposal that forgets the own vote of its proposer', () => {
  expect(
    whatIsWrong(`${first}
      b promises 2.1 as 1
      c promises 2.1 as 2
      b proposes Y in 2.1 to 0 1 2`),
  ).toHaveLength(1)
})

it('catches a proposal that follows an early vote and not the latest', () => {
  expect(
    whatIsWrong(`
      a promises 1.0 as 0
      b promises 1.0 as 1
      a proposes X in 1.0 to 0 1 2
      b votes in 1.0 as 1
      c promises 2.2 as 2
      a promises 2.2 as 0
      c proposes Y in 2.2 to 0 1 2
      c votes in 2.2 as 2
      a promises 3.0 as 0
      b promises 3.0 as 1 with X in 1.0
      c promises 3.0 as 2 with Y in 2.2
      a proposes Z in 3.0 to 0 1 2`),
  ).toEqual(['a proposed Z in ballot 3.0, although the promises report Y in 2.2 (view tag 7)'])
})

it('lets a proposer use any quorum of the promises, because the others may arrive too late', () => {
  expect(
    whatIsWrong(`
      a promises 1.0 as 0
      b promises 1.0 as 1
      d promises 1.0 as 3
      a proposes X in 1.0 to 0 1 2 3 4
      a votes in 1.0 as 0
      b votes in 1.0 as 1
      a promises 2.2 as 0 with X in 1.0
      b promises 2.2 as 1 with X in 1.0
      c promises 2.2 as 2
      d promises 2.2 as 3
      e promises 2.2 as 4
      c proposes Y in 2.2 to 0 1 2 3 4`),
  ).toEqual([])
})

it('lets a value that may have been chosen be proposed again, and promises be repeated after the vote', () => {
  expect(
    whatIsWrong(`${first}
      c promises 2.2 as 2
      b promises 2.2 as 1 with X in 1.0
      c proposes X in 2.2 to 0 1 2
      c votes in 2.2 as 2
      b votes in 2.2 as 1
      b promises 2.2 as 1 with X in 2.2
      c decides X`),
  ).toEqual([])
})

it('ignores proposals without known voters', () => {
  expect(
    whatIsWrong(`
      a proposes X in 1.0 to
      a decides X`),
  ).toEqual([])
})

it('with seats, a proposal needs the promises of a majority of them, from voters or not', () => {
  const proposal = 'b proposes X in 1.1 to 0 1, 3 seats of 0 1 2'
  expect(whatIsWrong(`c promises 1.1 as 2\n${proposal}`)).toEqual([])
  expect(whatIsWrong('a proposes X in 1.0 to 0 1, 3 seats of 0 1')).toEqual([
    'a proposed X in ballot 1.0 without the promises of a quorum (view tag 7)',
  ])
})
