import { findProgram } from '../programs.js'
import { Lan } from './lan.js'

/** The reason why network namespaces are not available here, or undefined. */
export function whyNoNamespaces(): string | undefined {
  return whyNot('network namespaces', ['ip', 'nft', 'ethtool'], lan => lan.lose({ share: 0.01 }))
}

/** The reason why links between network namespaces cannot have a rate and a queue here, or undefined. */
export function whyNoShapedLinks(): string | undefined {
  const link = { bitsPerSecond: 1e8, queueBytes: 1 << 17 }
  return whyNoNamespaces() ?? whyNot('the queues of tc (tbf, ifb)', ['tc'], lan => lan.shape(lan.hosts[0], link))
}

/** The reason why a host in a network namespace cannot be given a rate here, or undefined. */
export function whyNoWire(): string | undefined {
  return whyNot('network namespaces', ['ip', 'tc', 'ethtool'], lan => lan.throttle(lan.hosts[0], 1e8))
}

function whyNot(what: string, programs: readonly string[], attempt: (lan: Lan) => void): string | undefined {
  if (process.platform !== 'linux') return `${what} need Linux`
  if (process.getuid?.() !== 0) return `${what} need root`
  const missing = programs.filter(program => findProgram(program) === undefined)
  if (missing.length > 0) return `not installed: ${missing.join(', ')} (Debian: iproute2, nftables, ethtool)`
  let lan: Lan | undefined
  try {
    lan = Lan.of(1)
    attempt(lan)
    return undefined
  } catch (error) {
    return `this system does not permit ${what}: ${(error as Error).message.trim()}`
  } finally {
    lan?.remove()
  }
}
