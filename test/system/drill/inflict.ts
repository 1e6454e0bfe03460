import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { setTimeout as delay } from 'node:timers/promises'
import { DAMAGES } from '../../../campaigns/damage.js'
import { isLogFile } from '../../../src/log/segment.js'
import { RECOVERY_MS } from './checkers/progress.js'
import type { Fault, NewDisks } from './fault.js'
import { membersOn } from './layout.js'
import type { Repair } from './network.js'
import type { Site } from './site.js'
import { within } from './within.js'

/** Causes a fault, and records it. Resolves when it is over. */
export async function inflict(site: Site, fault: Fault, ms: number): Promise<void> {
  if (fault.kind === 'new-disks') return replaceDisks(site, fault, ms)
  if (fault.kind !== 'rolling-restart') return recorded(site, fault, () => cause(site, fault, ms))
  for (const name of fault.members) {
    const step = { ...fault, members: [name] }
    await recorded(site, step, () => cause(site, step, 0))
    // A rollout halts at a member that does not come back.
    if (!(await within(RECOVERY_MS, () => site.members[name].has('done')))) return
  }
}

export async function recorded({ journal }: Site, fault: Fault, act: () => Promise<void>): Promise<void> {
  const atMs = journal.nowMs
  await act()
  journal.record({ type: 'fault', fault, ms: Math.floor(journal.nowMs - atMs) }, 'drill', atMs)
  journal.record({ type: 'note', text: `end of ${fault.kind}` })
}

/** The operator waits only for the health check of each server. @param ms  for which events pile up before that */
function replaceDisks(site: Site, fault: NewDisks, ms: number): Promise<void> {
  const { members, journal } = site
  return recorded(site, { kind: 'kill', members: [fault.consumer] }, async () => {
    await members[fault.consumer].stop('SIGKILL')
    await delay(ms)
    const { nowMs } = journal
    await site.each(fault.members, member => member.signal('SIGUSR2'))
    if (!(await within(RECOVERY_MS, () => fault.members.every(name => members[name].has('trimmed', nowMs)))))
      throw new Error('the servers have not trimmed their logs')
    for (const name of fault.members) {
      const step = { ...fault, members: [name] }
      await recorded(site, step, () => cause(site, step, 0))
      if (!(await within(RECOVERY_MS, () => members[name].has('done')))) throw new Error(`${name} is not healthy`)
    }
    await members[fault.consumer].start()
  })
}

async function cause(site: Site, fault: Fault, ms: number): Promise<void> {
  const { network } = site
  const later = (repair: Repair) => delay(ms).then(repair)
  switch (fault.kind) {
    case 'carrier':
      return later(network.take('carrier', fault.hosts))
    case 'address-renewed':
      return later(network.take('address', [fault.host]))
    case 'address-changed': {
      const repair = network.take('address', [fault.host])
      network.changeAddress(fault.host)
      return later(repair)
    }
    case 'interface-deleted':
      return later(network.take('interface', [fault.host]))
    case 'no-arp':
      return later(network.dropArp(fault.host))
    case 'firewall':
      return later(network.raise(fault))
    case 'forgetful-switch':
      return network.forgetSubscriptions(fault.hosts)
    case 'reboot': {
      const repair = network.take('carrier', [fault.host])
      network.expireArp()
      await restart(site, membersOn(site.layout, [fault.host]), 'SIGKILL', ms / 2)
      return delay(ms / 2).then(repair)
    }
    case 'kill':
      return restart(site, fault.members, 'SIGKILL', ms)
    case 'damage':
      return site.each(fault.members, async member => {
        await member.stop('SIGKILL')
        damageLog(member.logDir, fault)
        await delay(ms)
        await member.start()
      })
    case 'new-disks':
      return site.each(fault.members, async member => {
        await member.stop('SIGTERM')
        rmSync(member.logDir, { recursive: true })
        await member.start()
      })
    case 'rolling-restart':
      return restart(site, fault.members, 'SIGTERM', ms)
    case 'pause':
      return site.each(fault.members, member => member.pause(ms))
  }
}

function damageLog(dir: string, { damage, share }: Extract<Fault, { kind: 'damage' }>): void {
  const names = readdirSync(dir).filter(isLogFile).sort()
  const path = `${dir}/${names[Math.floor(share * names.length)]}`
  const bytes = readFileSync(path)
  const damaged = DAMAGES[damage](bytes, Math.floor(share * bytes.length))
  if (damaged === undefined) rmSync(path)
  else writeFileSync(path, damaged)
}

const restart = (site: Site, names: readonly string[], signal: 'SIGKILL' | 'SIGTERM', downMs: number): Promise<void> =>
  site.each(names, async member => {
    await member.stop(signal)
    await delay(downMs)
    await member.start()
  })
