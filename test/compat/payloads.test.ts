import { readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import * as core from 'tutti'
import * as lock from 'tutti/lock'
import * as map from 'tutti/map'
import * as runOnce from 'tutti/run-once'
import { expect, test } from 'vitest'
import { CONVERSATIONS, type Library } from './conversations.js'
import { hasRelease, importRelease, PREVIOUS_RELEASE, ROOT } from './release.js'
import { type Payload, Wiretap } from './wiretap.js'

interface Vector extends Payload {
  /** The decoded payload, as `util.inspect` prints it. */
  readonly means: string
}

const FILE = `${ROOT}proto/vectors/payloads.json`
/** By conversation. */
const vectors: Record<string, Vector[]> = JSON.parse(readFileSync(FILE, 'utf8'))
const current: Library = { ...core, ...lock, ...map, ...runOnce }

/** Properties that objects have gained since the release, which ignores them. */
const LATER_PROPERTIES = /, (fromSnapshot|replacedIndex|keepMs|timeOfDayMs): \w+/g

const isPacked = (channel: string): boolean => channel !== 'tutti:requests' && channel !== 'tutti:state'
const bytesOf = (hex: string) => new Uint8Array(Buffer.from(hex, 'hex'))
const print = (value: unknown) => inspect(value, { depth: null, breakLength: Number.POSITIVE_INFINITY, compact: true })

/** The fields of a payload, with the changes and snapshots in it decoded. Log records have their own fixtures. */
function fieldsOf({ channel, hex }: Payload, { unpack }: Library): unknown[] {
  const data = Buffer.from(hex, 'hex')
  if (channel === 'tutti:state') return [data[0], data.toString('utf8', 1)]
  if (channel === 'tutti:requests')
    return [data[0], data.readUInt32BE(1), data.readUInt32BE(5), data.toString('utf8', 9)]
  const fields = unpack<unknown[]>(bytesOf(hex))
  if (fields[0] === 'records')
    return fields.with(
      1,
      (fields[1] as unknown[][]).map(([type]) => [type, '…']),
    )
  if (channel === 'tutti:history') return fields.map(field => (field instanceof Uint8Array ? '…' : field))
  return fields.map(field => (field instanceof Uint8Array ? unpack(field) : field))
}

/** The meaning without incarnations, indexes and the batching of records, which differ from run to run. */
function shapeOf({ channel, hex, means }: Vector): string {
  if (!isPacked(channel)) return `${channel} ${hex}`
  return `${channel} ${means
    .replace(LATER_PROPERTIES, '')
    .replace(/\b[0-9a-f]{16}\b|\d+/g, '#')
    .replace(/(, \[ #, '…' \])+/g, '')}`
}

/** Of the messages about states, only changes are pinned: the others depend on which member holds a state when. */
function isPinned({ channel, hex }: Payload): boolean {
  return channel !== 'tutti:replicas' || core.unpack<unknown[]>(bytesOf(hex))[0] === 'change'
}

/** The vectors are those of 0.1, which asked for the log with 'after'. */
const isStillSent = (vector: Vector): boolean => isPinned(vector) && !vector.means.startsWith("[ 'after'")

async function loadLibrary(): Promise<Library> {
  const entries = ['tutti', 'tutti/lock', 'tutti/map', 'tutti/run-once']
  return Object.assign({}, ...(await Promise.all(entries.map(entry => importRelease(entry)))))
}

/** By shape: what a current member sends to one of the release, first as founder and then as joiner. */
async function sentIn(conversation: string): Promise<Map<string, Vector>> {
  const release = await loadLibrary()
  const speaker = { name: 'speaker', tutti: current }
  const listener = { name: 'listener', tutti: release }
  const tap = new Wiretap(release)
  await tap.listen(speaker.name)
  await CONVERSATIONS[conversation](speaker, listener, tap)
  await CONVERSATIONS[conversation](listener, speaker, tap)
  const sent = tap.payloads.filter(isPinned).map(each => ({ ...each, means: print(fieldsOf(each, release)) }))
  return new Map(sent.map(vector => [shapeOf(vector), vector]))
}

test('the packed vectors decode to their meaning, and encode to their bytes', () => {
  const packed = Object.values(vectors)
    .flat()
    .filter(({ channel }) => isPacked(channel))
  expect(packed.length).toBeGreaterThan(0)
  for (const vector of packed) {
    expect(print(fieldsOf(vector, current))).toBe(vector.means)
    const fields = core.unpack<unknown[]>(bytesOf(vector.hex))
    const isNested = (field: unknown): field is Uint8Array =>
      vector.channel === 'tutti:replicas' && field instanceof Uint8Array
    const encoded = core.pack(fields.map(field => (isNested(field) ? core.pack(core.unpack(field)) : field)))
    expect(Buffer.from(encoded).toString('hex'), vector.means).toBe(vector.hex)
  }
})

test.runIf(hasRelease()).each(Object.keys(CONVERSATIONS))(
  `a member sends and understands the payloads of %s, beside one of ${PREVIOUS_RELEASE} (git history)`,
  { tags: 'slow' },
  async conversation => {
    const sent = await sentIn(conversation)
    const expected = vectors[conversation].filter(isStillSent)
    expect(expected).not.toEqual([])
    const missing = expected.map(shapeOf).filter(shape => !sent.has(shape))
    expect(missing, `sent:\n${[...sent.keys()].join('\n')}\nmissing`).toEqual([])
  },
)
