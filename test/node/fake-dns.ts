import dns from 'node:dns'
import { syncBuiltinESMExports } from 'node:module'
import { onTestFinished, vi } from 'vitest'

/** The addresses of a name, now or later, or the code of an error. */
type Entry = string[] | Promise<string[]> | 'EAI_AGAIN'

/** Replaces the system's resolver until the test ends. A name without an entry does not exist. */
export function fakeDns(records: Record<string, Entry>) {
  const lookup = vi.spyOn(dns.promises, 'lookup').mockImplementation((async (name: string) => {
    const entry = await (records[name] ?? 'ENOTFOUND')
    if (typeof entry === 'string') throw Object.assign(new Error(`getaddrinfo ${entry} ${name}`), { code: entry })
    return entry.map(address => ({ address }))
  }) as never)
  syncBuiltinESMExports()
  onTestFinished(() => {
    lookup.mockRestore()
    syncBuiltinESMExports()
  })
  return { records, lookup }
}
