import { setTimeout as delay } from 'node:timers/promises'
import { NOTHING } from '../../base/async.js'
import type { HostEntry, HostKey, HostPort, Resident } from '../../base/ports.js'
import type { Endpoint } from '../../base/types.js'
import { portRange } from '../addresses/port-range.js'
import { formerEntries, formerName } from './former-register.js'
import { Inquiry, NamedSocket, removeIfDead } from './local-sockets.js'

/** Each spare number costs every search a connection. */
export const SPARES = 112
/** A process that takes longer to say who it is counts as absent, until the next search. */
const ANSWER_MS = 100
/** Even an attempt to reach a vacant name takes a descriptor, until the next turn of the event loop. */
export const ATTEMPTS_MAX = 64

/** All members in this thread make their attempts one batch after the other, because they share the descriptors. */
let lastBatch: Promise<unknown> = Promise.resolve()

const nameOf = (key: string, place: number | string): string => `tutti-${key}-${place}`
const spareOf = (number: number): string => `spare${number % SPARES}`

/** A name that a neighbour may have, and what it tells about that process. */
interface Candidate extends Resident {
  readonly name: string
}

/**
 * Registers a member as local sockets, which others find by connecting to each possible name. Nothing is listed,
 * because Node's permission model and hardened services hide the list.
 *
 * A name consists of a key and the member's UDP port. If that port is outside the key's range, or the name is taken,
 * the member claims one of the group's spare numbers, and uses it in place of the port.
 */
export class NodeHost implements HostPort {
  /** By name. */
  readonly #sockets = new Map<string, NamedSocket>()
  /** By name. They stay open, because each further connection would stay in the queue of a stopped process. */
  readonly #inquiries = new Map<string, Inquiry>()
  #spare: string | undefined
  #work = Promise.resolve()

  enter(entry: HostEntry, onError: (error: Error) => void): void {
    this.#work = this.#work.then(() => this.#enter(entry)).catch(onError)
  }

  search(entry: HostEntry, onFound: (residents: Resident[]) => void, onError: (error: Error) => void): void {
    this.#work = this.#work.then(() => this.#search(entry)).then(onFound, onError)
  }

  leave(): void {
    const closeAll = (): void => {
      for (const each of [...this.#sockets.values(), ...this.#inquiries.values()]) each.close()
      this.#sockets.clear()
      this.#inquiries.clear()
    }
    closeAll()
    // Work that is under way may open further sockets.
    this.#work = this.#work.then(closeAll)
  }

  /** Takes the new names before it gives up the old ones, because the process can be stopped at any moment. */
  async #enter({ group, keys, formerKeys, endpoint }: HostEntry): Promise<void> {
    const line = `${process.pid} ${endpoint.port} ${endpoint.address}`
    const names = new Set<string>()
    const take = async (name: string): Promise<boolean> => {
      const socket = this.#sockets.get(name) ?? (await NamedSocket.open(name, line))
      if (socket === undefined) return false
      socket.tell(line)
      this.#sockets.set(name, socket)
      names.add(name)
      return true
    }
    const takeSpare = async (key: string): Promise<void> => {
      if (
        this.#spare !== undefined &&
        (await take(nameOf(group, this.#spare))) &&
        (await take(nameOf(key, this.#spare)))
      )
        return
      // Members begin at different numbers, so that two of them rarely replace the same dead file.
      for (let i = 0; i < SPARES; i++) {
        this.#spare = spareOf(endpoint.port + i)
        if ((await take(nameOf(group, this.#spare))) && (await take(nameOf(key, this.#spare)))) return
      }
      throw new Error(`the register has room for only ${SPARES} members outside the group's range of ports`)
    }
    for (const { key, port } of keys)
      if (!portRange(port).includes(endpoint.port) || !(await take(nameOf(key, endpoint.port)))) await takeSpare(key)
    for (const key of formerKeys) await take(formerName(key, endpoint))
    for (const [name, socket] of this.#sockets) if (!names.has(name) && this.#sockets.delete(name)) socket.close()
  }

  async #search({ group, sought, formerKeys }: HostEntry): Promise<Resident[]> {
    const spares = Array.from({ length: SPARES }, (_, i) => spareOf(i))
    const inRanges = sought.flatMap(inRangeOf)
    const onSpare = (spare: string): Candidate[] =>
      sought.map(({ key }) => ({
        name: nameOf(key, spare),
        endpoint: undefined,
        description: `the process with the local socket ${nameOf(group, spare)} (see \`lsof -U\`)`,
      }))
    // The wait goes on while a process is silent, so most searches need no new connection.
    const stillSilent = [inRanges, spares.flatMap(onSpare)]
      .map(candidates => candidates.filter(({ name }) => this.#isSilent(name)))
      .find(silent => silent.length > 0)
    if (stillSilent !== undefined) return stillSilent
    const former = formerEntries(formerKeys).filter(({ name }) => !this.#sockets.has(name))
    const named = former.flatMap(({ name, isUpgraded, pid, endpoint }) =>
      isUpgraded ? [] : { name, ...residentOf(pid, endpoint) },
    )
    const claims = spares.map(spare => ({ name: nameOf(group, spare), spare }))
    const [found, claimed] = await Promise.all([this.#ask([...inRanges, ...named]), this.#ask(claims)])
    found.push(...(await this.#ask(claimed.flatMap(([{ spare }]) => onSpare(spare)))))
    for (const { name } of former) if (this.#inquiries.get(name)?.isOver !== false) await removeIfDead(name)
    return found.map(([candidate, line]) => residentIn(line) ?? candidate)
  }

  #isSilent(name: string): boolean {
    const inquiry = this.#inquiries.get(name)
    return inquiry?.isOver === false && inquiry.line === undefined
  }

  /** Returns those whose name another member has, each with its answer. */
  async #ask<T extends { readonly name: string }>(all: readonly T[]): Promise<[T, string | undefined][]> {
    const others = all.filter(({ name }) => !this.#sockets.has(name))
    const inquiries: Inquiry[] = []
    while (inquiries.length < others.length) {
      const names = others.slice(inquiries.length, inquiries.length + ATTEMPTS_MAX).map(({ name }) => name)
      const batch = lastBatch.then(() => this.#reach(names))
      // The error goes to the member whose batch this is.
      lastBatch = batch.catch(NOTHING)
      inquiries.push(...(await batch))
    }
    await awaitBriefly(inquiries.map(({ answered }) => answered))
    return inquiries.flatMap(({ failure, isVacant, isOver, line }, i): [T, string | undefined][] => {
      if (isOver) this.#inquiries.delete(others[i].name)
      if (failure !== undefined) throw failure
      return isVacant ? [] : [[others[i], line]]
    })
  }

  async #reach(names: readonly string[]): Promise<Inquiry[]> {
    const inquiries = names.map(name => {
      if (this.#inquiries.get(name)?.isOver) this.#inquiries.delete(name)
      return this.#inquiries.getOrInsertComputed(name, () => new Inquiry(name))
    })
    await awaitBriefly(inquiries.map(({ reached }) => reached))
    return inquiries
  }
}

const awaitBriefly = (all: readonly Promise<void>[]): Promise<unknown> =>
  Promise.race([Promise.all(all), delay(ANSWER_MS, undefined, { ref: false })])

const inRangeOf = ({ key, port: first }: HostKey): Candidate[] =>
  portRange(first).map(port => ({
    name: nameOf(key, port),
    endpoint: undefined,
    description: `the process with UDP port ${port} (see \`lsof -i UDP:${port}\`)`,
  }))

const residentOf = (pid: number, endpoint: Endpoint): Resident => ({
  endpoint,
  description: `the process ${pid} (UDP port ${endpoint.port})`,
})

function residentIn(line = ''): Resident | undefined {
  const [, pid, port, address] = /^(\d+) (\d+) (\S+)$/.exec(line) ?? []
  return address === undefined ? undefined : residentOf(Number(pid), { address, port: Number(port) })
}
