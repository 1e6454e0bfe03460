import { inspect } from 'node:util'
import { TuttiError } from 'tutti'
import { checkSignal, throwIfAborted } from '../../base/async.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import type { PublishMode } from './pending-publish.js'
import type { RequestOptions, RespondOptions } from './requests/types.js'
import type { BusOptions, CallbackOptions, ClearOptions, PublishOptions } from './types.js'

const BUS_OPTIONS = new Set(['queue', 'openRequestsMax'])
const PUBLISH_OPTIONS = new Set(['retain', 'order', 'safe', 'durable', 'queue', 'lost', 'signal'])
const CLEAR_OPTIONS = new Set(['durable', 'queue', 'signal'])
const SUBSCRIBE_OPTIONS = new Set(['from', 'highWaterMark', 'overflow', 'missed', 'signal', 'callback'])
const REQUEST_OPTIONS = new Set(['timeoutMs', 'signal'])
const RESPOND_OPTIONS = new Set(['runningMax', 'signal'])
const OVERFLOWS = ['wait', 'drop-oldest', 'latest']
const ORDERS = ['total', 'causal', 'fifo'] as const

/** Every combination, indexed by order and then by safety, so that publishing does not allocate one. */
const DELIVERIES = ORDERS.map(order => [false, true].map((safe): PublishMode => ({ order, safe })))

export const TOTAL_AND_SAFE = DELIVERIES[0][1]

export function checkBusOptions(options: BusOptions): void {
  rejectUnknownOptions('TopicBus', options, BUS_OPTIONS)
  checkFlag('queue', options.queue)
  checkLimit('openRequestsMax', options.openRequestsMax)
}

/** @throws TuttiError if an option is invalid, or the signal is aborted */
export function checkPublishOptions(options: PublishOptions): PublishMode {
  rejectUnknownOptions('bus.publish', options, PUBLISH_OPTIONS)
  const { retain = false, order = 'total', safe = true, lost, signal } = options
  const deliveries = DELIVERIES[ORDERS.indexOf(order)]
  if (deliveries === undefined) throw wrong('order', "'total', 'causal' or 'fifo'", order)
  checkFlag('retain', retain)
  checkFlag('safe', safe)
  if (lost !== undefined && typeof lost !== 'function') throw wrong('lost', 'a function', lost)
  if (retain && order !== 'total') throw wrong('the order of a retained value', "'total'", order)
  if (lost !== undefined && !safe)
    throw new TuttiError('ERR_TUTTI_OPTION', 'lost needs a safe message: the bus does not track unsafe ones')
  checkFlag('durable', options.durable)
  if (options.durable && !safe)
    throw new TuttiError('ERR_TUTTI_OPTION', '`safe: false` does not wait, so it cannot be durable. Omit one of them')
  checkFlag('queue', options.queue)
  checkUnaborted(signal)
  return deliveries[safe ? 1 : 0]
}

export function checkClearOptions(options: ClearOptions): void {
  rejectUnknownOptions('bus.clear', options, CLEAR_OPTIONS)
  checkFlag('durable', options.durable)
  checkFlag('queue', options.queue)
  checkUnaborted(options.signal)
}

export function checkSubscribeOptions(options: Partial<CallbackOptions>): void {
  rejectUnknownOptions('bus.subscribe', options, SUBSCRIBE_OPTIONS)
  const { highWaterMark, overflow = 'wait', missed, callback, signal } = options
  if ('from' in options && (options.overflow ?? missed) !== undefined)
    throw new TuttiError('ERR_TUTTI_OPTION', 'a subscription with `from` misses nothing: omit `overflow` and `missed`')
  checkLimit('highWaterMark', highWaterMark)
  if (!OVERFLOWS.includes(overflow)) throw wrong('overflow', "'wait', 'drop-oldest' or 'latest'", overflow)
  if (missed !== undefined && typeof missed !== 'function') throw wrong('missed', 'a function', missed)
  if ('callback' in options && typeof callback !== 'function') throw wrong('callback', 'a function', callback)
  checkUnaborted(signal)
}

export function checkRequestOptions(options: RequestOptions): void {
  rejectUnknownOptions('bus.request', options, REQUEST_OPTIONS)
  const { timeoutMs = 1, signal } = options
  if (typeof timeoutMs !== 'number' || !(timeoutMs > 0)) throw wrong('timeoutMs', 'a number above 0', timeoutMs)
  checkUnaborted(signal)
}

export function checkRespondArguments(handler: unknown, options: RespondOptions): void {
  if (typeof handler !== 'function') throw wrong('the handler of bus.respond', 'a function', handler)
  rejectUnknownOptions('bus.respond', options, RESPOND_OPTIONS)
  checkLimit('runningMax', options.runningMax)
  checkSignal(options.signal)
}

function checkFlag(name: string, value: unknown = false): void {
  if (typeof value !== 'boolean') throw wrong(name, 'true or false', value)
}

function checkLimit(name: string, value = 1): void {
  if (!(Number.isInteger(value) || value === Number.POSITIVE_INFINITY) || value < 1)
    throw wrong(name, 'a whole number of at least 1', value)
}

function checkUnaborted(signal: AbortSignal | undefined): void {
  checkSignal(signal)
  throwIfAborted(signal)
}

const wrong = (name: string, expected: string, value: unknown): TuttiError =>
  new TuttiError('ERR_TUTTI_OPTION', `${name} must be ${expected}, not ${inspect(value, { depth: 0 })}`)
