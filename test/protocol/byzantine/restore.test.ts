import { ReplicatedMap } from 'tutti/map'
import { beforeAll, describe, expect, test } from 'vitest'
import type { SignaturePort } from '../../../src/base/ports.js'
import type { openGroup } from '../../../src/group/open-group.js'
import { approvalText, approvedBy, listDigest } from '../../../src/protocol/byzantine/epochs/succession.js'
import type { Certified } from '../../../src/protocol/byzantine/messages.js'
import { digestOf, Roster } from '../../../src/protocol/byzantine/roster.js'
import { batchDigest, StatementSigner } from '../../../src/protocol/byzantine/statements.js'
import { readCheckpoint } from '../../../src/protocol/byzantine/storage/ledger.js'
import { checkOptions } from '../../../src/runtime/options.js'
import { type Archive, decodeArchive, encodeArchive } from '../../../src/services/byzantine/backup/archive.js'
import { type Audited, audit } from '../../../src/services/byzantine/backup/audit.js'
import { checkTrust, restoreArchive } from '../../../src/services/byzantine/backup/restore.js'
import { archiveLog } from '../../../src/services/byzantine/backup/stopped-log.js'
import { type App, ByzantineWorld, members } from '../../setup/byzantine-world.js'
import { allowWarnings } from '../../warnings/warnings.js'

type List = Readonly<Record<string, string>>

const listOf = (names: string): List => Object.fromEntries([...names].map(name => [name, `new ${name}`]))
const { messageBytesMax } = checkOptions('g', {})

/** A world with an operator, who has all keys. */
class Site extends ByzantineWorld {
  readonly #checkpointBytes: number

  constructor(checkpointBytes = 131_072) {
    super({ hasState: true, checkpointBytes, log: { dir: 'log' } })
    this.#checkpointBytes = checkpointBytes
  }

  /** The simulator's signatures, which only a process gets. */
  async keys(list: List, name = Object.keys(list)[0]): Promise<SignaturePort> {
    let port!: SignaturePort
    const options = { name, byzantine: { key: list[name], members: list } }
    const take: typeof openGroup = async (_group, _options, { signatures }) => {
      port = signatures!
      throw new Error('not a member')
    }
    await expect(this.until(this.launch('operator', 'g', options, take))).rejects.toThrow('not a member')
    return port
  }

  async backUp(host: string, list = members, dir = 'log'): Promise<Audited> {
    const known = { signatures: await this.keys(list), messageBytesMax, checkpointBytes: this.#checkpointBytes }
    this.crash(host)
    const disk = this.disk(host, dir).mount()
    return this.verify(await this.until(archiveLog(disk, known, 0).finally(() => disk.release())), list)
  }

  /** Passes the archive through a file. */
  async verify(archive: Archive, list = members): Promise<Audited> {
    return audit(await decodeArchive(encodeArchive(archive), 'file'), await this.keys(list), 'It')
  }

  /** Returns the lineage. */
  async restore(archive: Audited, names: string, list: List, { label = '', dir = 'new' } = {}): Promise<string> {
    const next = {
      group: 'g',
      members: new Roster(await this.keys(list), archive.ledger.roster.settings).members,
      label,
    }
    let lineage = ''
    for (const name of names) {
      const log = await this.until(this.disk(list[name], dir).open({ group: 'g', salt: 1, sync: 'never' }))
      lineage = await this.until(restoreArchive(archive, log, next, name))
    }
    return lineage
  }

  spawnAll(names: string, list: List, dir = 'new'): Promise<App>[] {
    return [...names].map(name => this.spawn(name, { members: list, host: list[name], log: { dir } }))
  }

  restart(names: string, list: List, dir = 'new'): Promise<App[]> {
    return this.until(Promise.all(this.spawnAll(names, list, dir)))
  }

  stop(names: string, list = members): void {
    for (const name of names) this.crash(list[name])
  }

  async expectHistory(apps: readonly App[], texts: readonly string[]): Promise<void> {
    for (const app of apps) await this.talk(app, 1)
    await this.runUntil(() => apps.every(app => app.texts.length === apps[0].texts.length))
    expect(apps[0].texts.slice(0, -apps.length)).toEqual(texts)
    for (const app of apps) expect([app.texts, app.errors, app.faults]).toEqual([apps[0].texts, [], []])
    await this.run(500)
    expect(apps.flatMap(({ errors }) => errors)).toEqual([])
  }
}

/** A group that has decided so many messages, and a change of a map. */
async function siteWith(count: number, checkpointBytes?: number): Promise<{ site: Site; old: App[] }> {
  const site = new Site(checkpointBytes)
  const old = await site.startAll()
  await site.talk(old[0], count)
  const map = await ReplicatedMap.open(old[1].group, 'm')
  await site.until(map.set('key', 'value'))
  await site.talk(old[0], 1)
  await site.run(300)
  return { site, old }
}

const entriesAt = async ({ group }: App) => [...(await ReplicatedMap.open(group, 'm'))]

describe('a restored group', { tags: 'slow' }, () => {
  const cases: [string, number, number, List][] = [
    ['the same members, from a checkpoint', 20, 131_072, members],
    ['seven others, from the first batch', 1, 1_048_576, listOf('tuvwxyz')],
    ['the same members, from the first batch', 1, 1_048_576, members],
    ['other keys, from a checkpoint', 30, 131_072, listOf('abcd')],
  ]
  test.each(cases.slice(0, 4))('has the history and the states: %s', async (_, count, checkpointBytes, list) => {
    const { site, old } = await siteWith(count, checkpointBytes)
    site.stop('abc')
    const archive = await site.backUp('d')
    expect([archive.checkpoint !== undefined, archive.unprovenCheckpoint]).toEqual([count > 1, undefined])
    const names = Object.keys(list).join('')
    const lineage = await site.restore(archive, names, list)
    const apps = await site.restart(names, list)
    await site.expectHistory(apps, old[3].texts)
    expect(apps[0].group.view.members.map(({ name }) => name)).toEqual([...names])
    expect([apps[0].group.view.lineage, lineage === old[0].group.view.lineage]).toEqual([lineage, false])
    expect(apps.flatMap(({ warnings }) => warnings)).toEqual([])
    site.stop(names, list)
    const again = await site.restart(names, list)
    await site.expectHistory(again, apps[0].texts)
    expect(await entriesAt(again[3])).toEqual([['key', 'value']])
  })

  test.each([members, listOf('wxyz')])('B41: gives its state to members with empty logs: %o', async list => {
    const { site, old } = await siteWith(1, 1_048_576)
    const names = Object.keys(list).join('')
    site.stop('abc')
    await site.restore(await site.backUp('d'), names.slice(0, 2), list)
    // These hear only one restored member at first.
    const early = site.spawnAll(names[0] + names[2], list)
    await site.run(1_000)
    const apps = await site.until(Promise.all([...early, ...site.spawnAll(names[1] + names[3], list)]))
    await site.expectHistory(apps, old[3].texts)
    expect(await entriesAt(apps[3])).toEqual([['key', 'value']])
  })

  test('runs beside the old one, and can be backed up and restored in its turn', async () => {
    const { site, old } = await siteWith(10)
    const [list, third] = [listOf('abcd'), listOf('wxyz')]
    await site.restore(await site.backUp('d'), 'abcd', list)
    const texts = [...old[0].texts]
    const apps = await site.restart('abcd', list)
    await site.expectHistory(old.slice(0, 3), texts)
    await site.expectHistory(apps, texts)
    await site.restore(await site.backUp('new a', list, 'new'), 'wxyz', third)
    await site.expectHistory(await site.restart('wxyz', third), apps[0].texts)
  })

  test('comes from a log in which the members have changed, and can shrink', async () => {
    allowWarnings('TUTTI_BYZANTINE_MISMATCH')
    const { site, old } = await siteWith(2)
    const seven = { ...members, ...listOf('efg') }
    const first = site.spawn('e', { members: seven, host: seven.e, firstStart: true })
    await site.until(Promise.all(old.map(({ group }) => group.reconfigure({ members: seven }))))
    const e = await site.until(first)
    await site.restart('fg', seven, 'log')
    await site.talk(e, 2)
    site.stop('bcdfg', seven)
    await expect(site.backUp('a')).rejects.toMatchObject({ code: 'ERR_TUTTI_MEMBERS' })
    await site.restore(await site.backUp('new e', seven), 'wxyz', listOf('wxyz'))
    await site.expectHistory(await site.restart('wxyz', listOf('wxyz')), e.texts)
  })

  test('B45: has the large snapshots that k + 1 members have attested, and no others', async () => {
    const site = new Site(8_388_608)
    const old = await site.startAll()
    const maps = await Promise.all(old.map(({ group }) => ReplicatedMap.open(group, 'm')))
    for (const key of 'vwxyz') {
      await site.until(maps[0].set(key, key.repeat(40_000)))
      await site.run(300)
    }
    site.stop('abc')
    const archive = await site.backUp('d')
    const last = archive.snapshots.at(-1)!
    const bytes = new Uint8Array(last.length)
    const forged = [
      { ...last, bytes },
      { ...last, bytes, digest: digestOf(bytes) },
    ]
    expect((await site.verify({ ...archive, snapshots: [...forged, last] })).snapshots.length).toBe(1)
    await site.restore(archive, 'ab', members)
    // No member opens the map before the others have fetched the first checkpoint.
    const apps = await site.restart('abcd', members)
    expect(await site.until(entriesAt(apps[3]))).toEqual([...maps[0]])
    await site.expectHistory(apps, [])
  })

  test.each(['the old log', 'another backup', 'another label'])('B42: refuses a member with %s', async kind => {
    const { site, old } = await siteWith(2)
    const first = await site.backUp('c')
    await site.talk(old[0], 1)
    site.stop('ab')
    const second = await site.backUp('d')
    await site.restore(first, 'abc', members)
    if (kind === 'another backup') await site.restore(second, 'd', members)
    if (kind === 'another label') await site.restore(first, 'd', members, { label: 'again' })
    const refusal = site.spawnAll('d', members, kind === 'the old log' ? 'log' : 'new')[0].catch(({ code }) => code)
    await site.expectHistory(await site.restart('abc', members), old[2].texts)
    expect(await site.until(refusal)).toBe('ERR_TUTTI_LINEAGE')
  })

  test('B46: does not begin again beside a member that has gone on', async () => {
    const { site } = await siteWith(1, 1_048_576)
    site.stop('abc')
    const archive = await site.backUp('d')
    await site.restore(archive, 'abcd', members)
    await site.talk((await site.restart('abcd', members))[0], 2)
    site.stop('abcd')
    await site.restore(archive, 'abc', members, { dir: 'again' })
    let confirmed = 0
    for (const app of [...site.spawnAll('abc', members, 'again'), ...site.spawnAll('d', members)])
      app.then(({ group }) => group.send('again')).then(() => confirmed++)
    await site.run(6_000)
    expect(confirmed).toBe(0)
    expect(site.reports.some(({ remedy }) => /the log of d has.*tutti restore/.test(remedy))).toBe(true)
  })

  test('B47: refuses a member of an earlier restore of the same backup', async () => {
    const { site, old } = await siteWith(1, 1_048_576)
    site.stop('abc')
    const archive = await site.backUp('d')
    await site.restore(archive, 'abcd', members)
    await site.talk((await site.restart('abcd', members))[0], 1)
    site.stop('abcd')
    await site.restore(archive, 'abc', members, { dir: 'again' })
    await site.expectHistory(await site.restart('abc', members, 'again'), old[3].texts)
    await expect(site.restart('d', members)).rejects.toThrow('restored separately from one backup')
  })
})

describe('an altered backup', () => {
  let site: Site
  let archive: Audited
  beforeAll(async () => {
    const made = await siteWith(20)
    site = made.site
    await site.talk(made.old[0], 3)
    archive = await site.backUp('d')
    expect(archive.decisions.length).toBeGreaterThan(1)
  })

  function otherCheckpoint() {
    const bytes = Uint8Array.from(archive.checkpoint!.bytes.subarray(0, archive.checkpoint!.length))
    bytes[bytes.length - 3] ^= 1
    return readCheckpoint(bytes)
  }

  /** Signed by a, b and c of that list. */
  async function certify(batch: Certified['batch'], roster: Roster, list = members): Promise<Certified> {
    const signing = new StatementSigner(
      roster,
      0,
      roster.signatures,
      batch.height === 1 ? '' : archive.ledger.position.lineage,
    )
    const text = signing.voteText({ isCommit: true, height: batch.height, round: 0, digest: batchDigest(batch) })
    const votes = []
    for (const [signer, name] of [...'abc'].entries())
      votes.push({ signer, signature: (await site.keys(list, name)).sign(text) })
    return { batch, certificate: { round: 0, votes } }
  }

  test('B44: is refused for any change of its decisions', { tags: 'slow' }, async () => {
    const { decisions, blocks, header, ledger } = archive
    const last = decisions.at(-1)!
    const { batch, certificate } = last
    const ending = (decision: Certified) => ({ decisions: [...decisions.slice(0, -1), decision] })
    const succession = {
      roster: digestOf(''),
      epoch: ledger.roster.epoch,
      lineage: ledger.position.lineage,
      members: header.genesisMembers,
      approvals: [],
    }
    const restored = { ...succession, roster: ledger.roster.digest, restoration: { group: 'g', source: digestOf('') } }
    const cases: [Partial<Archive>, string][] = [
      [{ decisions: decisions.slice(1) }, 'is missing'],
      [
        { blocks: new Map([...blocks].map(([digest, block]) => [digest, block.map(byte => byte ^ 1)])) },
        'lacks its messages',
      ],
      [ending({ batch: { ...batch, claims: [] }, certificate }), 'no valid certificate'],
      [ending({ batch, certificate: { ...certificate, votes: certificate.votes.slice(1) } }), 'no valid certificate'],
      [ending(await certify({ ...batch, previous: digestOf('') }, ledger.roster)), 'does not follow'],
      [ending(await certify({ ...batch, succession }, ledger.roster)), 'ends another epoch'],
      [ending({ batch: { ...batch, succession: restored }, certificate }), 'does not end with a signed decision'],
      [{ header: { ...header, group: 'h' } }, 'another group'],
      [{ header: { ...header, hasState: false } }, 'was altered'],
    ]
    for (const [change, text] of cases) await expect(site.verify({ ...archive, ...change })).rejects.toThrow(text)
  })

  test("B44: is refused if a forger's own keys have signed it", async () => {
    const list = listOf('abcd')
    const roster = new Roster(await site.keys(list), archive.ledger.roster.settings)
    const decisions = [await certify({ height: 1, previous: digestOf(''), author: 0, claims: [] }, roster, list)]
    const forged = {
      ...archive,
      header: { ...archive.header, genesisMembers: roster.members },
      checkpoint: undefined,
      decisions,
    }
    await site.verify(forged, list)
    await expect(site.verify(forged)).rejects.toThrow('signatures by other keys')
  })

  test('B43: is refused if k + 1 members have not signed its checkpoint, unless the operator vouches for it', async () => {
    const { header } = archive
    const [status] = header.proof!.statuses
    const repeated = { ...header, proof: { ...header.proof!, statuses: [status, status] } }
    const renamed = { ...header, proof: { ...header.proof!, statuses: [...'abcd'].map(name => ({ ...status, name })) } }
    for (const change of [{ checkpoint: otherCheckpoint() }, { header: repeated }, { header: renamed }])
      await expect(site.verify({ ...archive, ...change })).rejects.toThrow('not the one that the members have signed')
    const stripped = await site.verify({
      ...archive,
      checkpoint: otherCheckpoint(),
      header: { ...header, proof: undefined },
    })
    expect(() => checkTrust(stripped, undefined, 'It')).toThrow('without signatures')
    expect(() => checkTrust(stripped, archive.checkpoint!.digest, 'It')).toThrow('does not have the checkpoint')
    checkTrust(stripped, otherCheckpoint().digest, 'It')
  })

  test('B40: a running group decides no restoration', async () => {
    const { roster, position } = archive.ledger
    const next = new Roster(await site.keys({ ...members, d: 'new d' }), roster.settings).members
    const text = approvalText(roster.scope, position.lineage, listDigest('g', next))
    const approvals = []
    for (const [signer, name] of [...'abc'].entries())
      approvals.push({ signer, signature: (await site.keys(members, name)).sign(text) })
    const succession = {
      roster: roster.digest,
      epoch: roster.epoch,
      lineage: position.lineage,
      members: next,
      approvals,
    }
    expect(approvedBy(roster, succession)).toBeDefined()
    expect(approvedBy(roster, { ...succession, restoration: { group: 'g', source: digestOf('') } })).toBeUndefined()
  })
})
