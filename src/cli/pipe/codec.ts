import type { Departure, ErrorCode, Member, Message, Order, View } from 'tutti'
import { type IsNumber, stringifyJson } from '../json.js'
import { checkOp, fieldsOf, withExactIntegers } from './command-fields.js'
import type { Fields } from './extension.js'
import { badCommand, commandError, dataJson, dataOf, stringOf } from './fields.js'

/**
 * The lines of `tutti pipe`: commands from its standard input, events to its standard output. docs/reference/pipe.md
 * specifies them. Other programs rely on it, so fields may be added, but never renamed or removed.
 */
export interface SendCommand {
  readonly op: 'send'
  readonly data: Uint8Array | string
  readonly bytes: number
  readonly id?: string
  readonly order?: Order
  readonly safe?: boolean
  readonly durable?: boolean
}

export interface TellCommand {
  readonly op: 'tell'
  readonly to: string
  readonly data: Uint8Array | string
  readonly bytes: number
  readonly id?: string
}

/** The program's state, as of event number `after`. */
export interface SnapshotCommand {
  readonly op: 'snapshot'
  readonly request: number
  readonly after?: number
  readonly data: Uint8Array | string
}

/** Writes the program's state, as of event number `after`, to the log. */
export interface CheckpointCommand {
  readonly op: 'checkpoint'
  readonly after?: number
  readonly data: Uint8Array | string
  readonly id?: string
}

/** A command of an extension, which checks the fields itself. */
export interface ExtensionCommand {
  readonly op: 'extension'
  readonly name: string
  readonly fields: Fields
  readonly bytes: number
  readonly id?: string
}

interface Refusal {
  readonly op: 'refused'
  readonly code: ErrorCode
  readonly message: string
  readonly id?: string
}

export type MessageCommand =
  Queued | SnapshotCommand | CheckpointCommand | { readonly op: 'leave' } | { readonly op: 'reform' } | Refusal

/** A command that waits for the group. */
export type Queued =
  SendCommand | TellCommand | ExtensionCommand | { readonly op: 'stats'; readonly bytes: 0; readonly id?: undefined }

const ORDERS = ['fifo', 'causal', 'total']

/** Never throws: an invalid line becomes a refusal, with the id of the line if it has one. */
export function parseCommand(line: string, isNumber?: IsNumber): MessageCommand {
  let id: string | undefined
  try {
    const fields = fieldsOf(line)
    if (typeof fields.id === 'string' && fields.op !== 'snapshot') id = fields.id
    return commandOf(fields, id, line, isNumber)
  } catch (error) {
    const { code, message } = commandError(error)
    return { op: 'refused', code, message, id }
  }
}

function commandOf(fields: Fields, id: string | undefined, line: string, isNumber?: IsNumber): MessageCommand {
  const op = checkOp(fields)
  if (op === 'stats') return { op, bytes: 0 }
  if (op === 'leave' || op === 'reform') return { op }
  if (op === 'snapshot') return { op, data: dataOf(fields), request: requestOf(fields), after: afterOf(fields) }
  if (op === 'checkpoint') return { op, id, data: dataOf(fields), after: afterOf(fields) }
  if (fields.id !== id) throw badCommand('`id` must be a string')
  if (op === 'send') return parseSend(fields, id)
  if (op === 'tell') return parseTell(fields, id)
  return { op: 'extension', name: op, fields: withExactIntegers(fields, line, isNumber), bytes: line.length, id }
}

function requestOf({ request }: Fields): number {
  if (!Number.isInteger(request)) throw badCommand('`request` must be the number of a `snapshot` event')
  return request as number
}

function afterOf({ after }: Fields): number | undefined {
  if (after !== undefined && !Number.isInteger(after)) throw badCommand('`after` must be the number of an event')
  return after as number | undefined
}

function parseSend(fields: Fields, id: string | undefined): SendCommand {
  const { order, safe, durable } = fields
  const data = dataOf(fields)
  if (order !== undefined && !ORDERS.includes(order as string))
    throw badCommand('`order` must be "fifo", "causal" or "total"')
  if (safe !== undefined && typeof safe !== 'boolean') throw badCommand('`safe` must be true or false')
  if (durable !== undefined && typeof durable !== 'boolean') throw badCommand('`durable` must be true or false')
  return { op: 'send', data, bytes: Buffer.byteLength(data), id, order: order as Order | undefined, safe, durable }
}

function parseTell(fields: Fields, id: string | undefined): TellCommand {
  const data = dataOf(fields)
  return { op: 'tell', data, bytes: Buffer.byteLength(data), id, to: stringOf(fields, 'to', 'the name of a member') }
}

export function eventLine(event: string, n: number, t: number, fields: object): string {
  const line = { event, n, t, ...fields }
  try {
    return `${JSON.stringify(line)}\n`
  } catch {
    // The fast way fails on the bigint of an exact integer, which few events have.
    return `${stringifyJson(line)}\n`
  }
}

/** The JSON fields that all messages of one sender in one view have in common. */
export function senderFields(from: Member, view: number): string {
  return `"from":${JSON.stringify(from.name)},"incarnation":"${from.incarnation}","view":${view}`
}

/** A `message` event. It is built as text and not by JSON.stringify, because most lines are messages. */
export function messageLine(n: number, t: number, sender: string, message: Message): string {
  const { order, index, safe, replay } = message
  const place = index === undefined ? '' : `,"index":${index}`
  const safety = safe === false ? '' : safe === true ? ',"safe":true' : ',"safe":"close"'
  return `{"event":"message","n":${n},"t":${t},${sender},"order":"${order}"${place}${safety}${replay ? ',"replay":true' : ''},"data":${dataJson(message)}}\n`
}

/** A `told` event: a message to this member alone. */
export function toldLine(n: number, t: number, sender: string, message: Message): string {
  return `{"event":"told","n":${n},"t":${t},${sender},"data":${dataJson(message)}}\n`
}

/** @param reset  true if this member came from another lineage, so that its earlier messages may not be the group's */
export function viewFields(
  view: View,
  transfer: readonly string[],
  reset: boolean,
  departures: readonly Departure[] = [],
): object {
  const members = view.members.map(({ name, incarnation, voter, meta }) => ({ name, incarnation, voter, meta }))
  const left = departures.map(({ member: { name, incarnation, meta }, reason }) => ({
    name,
    incarnation,
    meta,
    reason,
  }))
  return {
    lineage: view.lineage,
    id: view.id,
    members,
    primary: view.primary,
    transfer,
    reset,
    ...(left.length > 0 && { departures: left }),
  }
}
