import { readFileSync, writeFileSync } from 'node:fs'
import { inspect } from 'node:util'
import * as core from 'tutti'
import * as lock from 'tutti/lock'
import * as map from 'tutti/map'
import * as runOnce from 'tutti/run-once'
import { describe, expect, test } from 'vitest'
import { CONVERSATIONS, type Library } from './conversations.js'
import { hasRelease, importRelease, RELEASES, type Release, ROOT, V0_1, V0_2 } from './release.js'
import { isPacked, type Payload, Wiretap } from './wiretap.js'

interface Vector extends Payload {
  /** The decoded payload, as `util.inspect` prints it. */
  readonly means: string
}

const FILE = `${ROOT}proto/vectors/payloads.json`
/** By conversation. */
const vectors: Record<string, Vector[]> = JSON.parse(readFileSync(FILE, 'utf8'))
const current: Library = { ...core, ...lock, ...map, ...runOnce }

/** Properties that objects have gained since the release, which ignores them. */
const LATER_PROPERTIES = /, fromSnapshot: \w+/g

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

/** The search for a state is pinned once. Of the built-in states, the changes and snapshots are. */
function isSubjectOf(conversation: string, { channel, means }: Vector): boolean {
  if (channel !== 'tutti:replicas' || conversation === 'replicas') return true
  return conversation !== 'logs' && /^\[ '(change|part)'/.test(means)
}

/** Later releases find a state in the directory instead of searching, and hand built-in states over earlier. */
function appliesTo(commit: Release, { channel, hex }: Payload): boolean {
  if (commit === V0_1 || !isPacked(channel)) return true
  const [kind] = core.unpack<unknown[]>(bytesOf(hex))
  // Since 0.3, a joiner asks for the log with 'since'.
  return channel === 'tutti:replicas' ? kind === 'change' : commit === V0_2 || kind !== 'after'
}

/** Joins the parts of each snapshot, because a sender may split it anywhere. */
function withWholeSnapshots(payloads: readonly Payload[], { pack, unpack }: Library): Payload[] {
  const parts: Uint8Array[] = []
  return payloads.flatMap(payload => {
    const fields = payload.channel === 'tutti:replicas' ? unpack<unknown[]>(bytesOf(payload.hex)) : []
    if (fields[0] !== 'part') return payload
    if (fields[3] instanceof Uint8Array) {
      parts.push(fields[3])
      return []
    }
    const whole = pack(fields.with(3, new Uint8Array(Buffer.concat(parts.splice(0)))))
    return [{ ...payload, hex: Buffer.from(whole).toString('hex') }, payload]
  })
}

async function libraryOf(commit: Release): Promise<Library> {
  const entries = ['tutti', 'tutti/lock', 'tutti/map', 'tutti/run-once']
  return Object.assign({}, ...(await Promise.all(entries.map(entry => importRelease(entry, commit)))))
}

/** By shape: what a member that runs `tutti` sends to one of the release, first as founder and then as joiner. */
async function sentBy(tutti: Library, commit: Release, conversation: string): Promise<Map<string, Vector>> {
  const release = await libraryOf(commit)
  const speaker = { name: 'speaker', tutti }
  const listener = { name: 'listener', tutti: release }
  const tap = new Wiretap(commit, release)
  await tap.listen(speaker.name)
  await CONVERSATIONS[conversation](speaker, listener, tap)
  await CONVERSATIONS[conversation](listener, speaker, tap)
  const payloads = tap.payloads.filter(payload => appliesTo(commit, payload))
  const sent = withWholeSnapshots(payloads, release).map(each => ({
    ...each,
    means: print(fieldsOf(each, release)),
  }))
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

describe.each(RELEASES)('with a member of %s (git history)', { tags: 'slow' }, commit => {
  const eachConversation = test.runIf(hasRelease(commit)).each(Object.keys(CONVERSATIONS))

  eachConversation('a member sends and understands the payloads of %s', async conversation => {
    if (process.env.RECORD_PAYLOADS === '1' && commit === V0_1) {
      const recorded = await sentBy(await libraryOf(commit), commit, conversation)
      vectors[conversation] = [...recorded.values()].filter(vector => isSubjectOf(conversation, vector))
      return writeFileSync(FILE, `${JSON.stringify(vectors, null, 2)}\n`)
    }
    const sent = await sentBy(current, commit, conversation)
    const expected = vectors[conversation].filter(vector => appliesTo(commit, vector))
    expect(expected).not.toEqual([])
    const missing = expected.map(shapeOf).filter(shape => !sent.has(shape))
    expect(missing, `sent:\n${[...sent.keys()].join('\n')}\nmissing`).toEqual([])
  })
})
