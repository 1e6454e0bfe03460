import { once } from 'node:events'
import { linkSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { createServer, Socket } from 'node:net'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import type { HostEntry, Resident } from '../../src/base/ports.js'
import { socketPrefix } from '../../src/node/host/local-sockets.js'
import { ATTEMPTS_MAX, NodeHost, SPARES } from '../../src/node/host/node-host.js'

const PORT = 7475
const newKey = (): string => crypto.randomUUID().slice(-12)

/** The members of one group on this host. */
function site() {
  const [group, key, formerKey] = [newKey(), newKey(), newKey()]
  const keys = [{ key, port: PORT }]
  async function enter(port: number, address = '127.0.0.1') {
    const host = new NodeHost()
    onTestFinished(() => host.leave())
    let entry: HostEntry = { group, keys, sought: keys, formerKeys: [formerKey], endpoint: { address, port } }
    const change = (changes: Partial<HostEntry>) =>
      new Promise<void>((resolve, reject) => {
        entry = { ...entry, ...changes }
        host.enter(entry, reject)
        // A search follows the calls before it.
        host.search({ ...entry, sought: [], formerKeys: [] }, () => resolve(), reject)
      })
    const search = () => new Promise<Resident[]>((resolve, reject) => host.search(entry, resolve, reject))
    await change({})
    return { host, change, search, ports: async () => (await search()).map(({ endpoint }) => endpoint?.port) }
  }
  return { group, key, formerKey, enter }
}

/** A socket that answers nothing, like that of a stopped process. */
async function silent(name: string) {
  const server = createServer(connection => void connections.push(connection))
  const connections: { destroy(): void }[] = []
  const end = (): void => {
    server.close()
    for (const connection of connections) connection.destroy()
  }
  onTestFinished(end)
  await once(server.listen(socketPrefix() + name), 'listening')
  return { connections, end }
}

test.each([
  ['a port of the range', PORT + 15, '127.0.0.1'],
  ['a port outside the range', 40_000, '127.0.0.1'],
  ['the same port at another address', PORT, 'fe80::1%eth0.1'],
])('two members find each other until one leaves, if it has %s', async (_, port, address) => {
  const { enter } = site()
  const [a, b] = [await enter(PORT), await enter(port, address)]
  const description = `the process ${process.pid} (UDP port ${port})`
  await expect.poll(a.search).toEqual([{ endpoint: { address, port }, description }])
  await expect.poll(b.ports).toEqual([PORT])
  b.host.leave()
  await expect.poll(a.ports).toEqual([])
})

test('a member is found at its new endpoint, and no longer under a key that it has given up', async () => {
  const { enter } = site()
  const [a, b] = [await enter(PORT), await enter(PORT + 1)]
  await expect.poll(a.ports).toEqual([PORT + 1])
  const endpoint = { address: '127.0.0.2', port: PORT + 1 }
  await b.change({ endpoint })
  await expect.poll(a.search).toMatchObject([{ endpoint }])
  await b.change({ keys: [{ key: newKey(), port: PORT }] })
  await expect.poll(a.ports).toEqual([])
})

test('a silent process is named by its port, and gets only one connection', async () => {
  const { key, enter } = site()
  const { connections, end } = await silent(`tutti-${key}-${PORT + 3}`)
  const a = await enter(PORT)
  const description = expect.stringContaining(`UDP port ${PORT + 3}`)
  for (let i = 0; i < 3; i++) expect(await a.search()).toMatchObject([{ endpoint: undefined, description }])
  expect(connections).toHaveLength(1)
  end()
  await expect.poll(a.search).toEqual([])
})

test('a member that finds no name is refused', async () => {
  const { group, enter } = site()
  for (let i = 0; i < SPARES; i++) await silent(`tutti-${group}-spare${i}`)
  await enter(PORT)
  await expect(enter(40_000)).rejects.toThrow(`room for only ${SPARES} members`)
})

test('the members of many groups search at once with few descriptors', async () => {
  const members = [await site().enter(PORT), await site().enter(PORT), await site().enter(PORT)]
  const { connect } = Socket.prototype
  const sockets: Socket[] = []
  let openMax = 0
  const spy = vi.spyOn(Socket.prototype, 'connect').mockImplementation(function (this: Socket, ...args) {
    sockets.push(this)
    openMax = Math.max(openMax, sockets.filter(({ destroyed }) => !destroyed).length)
    return connect.apply(this, args)
  })
  onTestFinished(() => spy.mockRestore())
  expect(await Promise.all(members.map(({ search }) => search()))).toEqual([[], [], []])
  expect(openMax).toBe(ATTEMPTS_MAX)
})

describe.runIf(process.platform === 'linux')('a member of release 0.11', () => {
  test('is found', async () => {
    const { formerKey, enter } = site()
    await silent(`tutti-${formerKey}-${process.pid}-${PORT + 1}-127.0.0.1`)
    expect(await (await enter(PORT)).ports()).toEqual([PORT + 1])
  })

  test('finds a member of this release', async () => {
    const { formerKey, enter } = site()
    await enter(PORT)
    expect(readFileSync('/proc/net/unix', 'latin1')).toContain(`tutti-${formerKey}-${process.pid}-${PORT}-127.0.0.1\n`)
  })
})

test.skipIf(process.platform === 'win32')('on macOS, the files of dead processes stop nobody', async () => {
  vi.spyOn(process, 'platform', 'get').mockReturnValue('darwin')
  const { key, formerKey, enter } = site()
  const filesOf = (key: string) => readdirSync('/tmp').filter(name => name.includes(key))
  onTestFinished(() => {
    vi.restoreAllMocks()
    for (const name of filesOf(key)) rmSync(`/tmp/${name}`, { force: true })
  })
  // A living process has the id in the last name.
  for (const name of [`${key}-${PORT}`, `${key}-${PORT + 1}`, `${formerKey}-${process.ppid}-${PORT + 1}-127.0.0.1`]) {
    const { end } = await silent(`tutti-${name}`)
    linkSync(`/tmp/tutti-${name}`, `/tmp/tutti-${name}.kept`)
    end()
    renameSync(`/tmp/tutti-${name}.kept`, `/tmp/tutti-${name}`)
  }
  const a = await enter(PORT)
  expect([await a.search(), filesOf(formerKey).length]).toEqual([[], 1])
  await expect.poll((await enter(PORT + 2)).ports).toEqual([PORT])
})
