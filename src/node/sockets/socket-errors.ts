import { attempt, type ErrorCode, TuttiError } from '../../base/errors.js'
import { addressProblemOf, linkProblemOf, NoLink } from '../addresses/interface-choice.js'
import { type InterfaceAddress, interfaceAddresses, isSameAddress } from '../addresses/interfaces.js'
import { remedies } from '../network/remedies.js'

/** The socket that could not be opened. */
export interface Opening {
  readonly at: InterfaceAddress
  readonly group: string | undefined
  readonly port: number
}

/** Turns the system's error into a TuttiError that names the remedy. */
export function explain(cause: unknown, { at, group, port }: Opening): TuttiError {
  if (cause instanceof TuttiError) return cause
  const systemCode = (cause as NodeJS.ErrnoException).code ?? ''
  // The host has listed the address, and an IPv6 address is listed before it can be bound.
  if (systemCode === 'EADDRNOTAVAIL' && at.family === 6) {
    const problem = `${at.name} cannot use its address ${at.address} yet: check ${remedies().showInterface(at.name)}`
    return new NoLink(addressProblemOf(at) ?? problem, { cause })
  }
  if (systemCode === 'EADDRNOTAVAIL' && hasVanished(at)) return new NoLink(linkProblemOf(at.name), { cause })
  const [code, sentence] = sentenceFor(systemCode, at, group, port)
  return new TuttiError(code, sentence ?? `The socket could not be opened: ${(cause as Error).message}.`, { cause })
}

const hasVanished = (at: InterfaceAddress): boolean =>
  !at.loopback && attempt(interfaceAddresses)?.some(each => isSameAddress(each, at)) === false

function sentenceFor(
  code: string,
  at: InterfaceAddress,
  group: string | undefined,
  port: number,
): [code: ErrorCode, sentence?: string] {
  const where = `${group ?? at.address} port ${port}`
  switch (code) {
    case 'EADDRINUSE':
      return [
        'ERR_TUTTI_ADDRESS_IN_USE',
        `Another process uses ${where} and does not share it: stop that process, or choose another \`port\`.`,
      ]
    case 'EADDRNOTAVAIL':
      if (process.platform === 'darwin' && at.loopback && at.family === 4 && at.address !== '127.0.0.1')
        return [
          'ERR_TUTTI_INTERFACE',
          `macOS needs an alias for ${at.address}: run \`sudo ifconfig ${at.name} alias ${at.address}\`, or use 127.0.0.1.`,
        ]
      return [
        'ERR_TUTTI_INTERFACE',
        `Interface ${at.name} no longer has the address ${at.address}${group ? `, or cannot join ${group}` : ''}: ` +
          `check ${remedies().showInterface(at.name)}.`,
      ]
    case 'ENETUNREACH':
    case 'EHOSTUNREACH':
    case 'ENODEV':
    case 'ENETDOWN':
      return ['ERR_TUTTI_NO_ROUTE', `There is no route to ${where} through interface ${at.name}: ${remedy(at, group)}.`]
    case 'ENOBUFS':
    case 'ENOMEM':
      return [
        'ERR_TUTTI_NETWORK',
        `The system has no room for a socket or its multicast group on ${at.name}: ${remedies().allowGroup}.`,
      ]
    case 'EACCES':
    case 'EPERM':
      return ['ERR_TUTTI_NETWORK', `This process is not allowed to use ${where}: ${remedies().allowPort}.`]
    case 'ERR_ACCESS_DENIED':
      return ['ERR_TUTTI_NETWORK', 'The permission model forbids sockets: start Node.js with --allow-net.']
    default:
      return ['ERR_TUTTI_NETWORK']
  }
}

function remedy(at: InterfaceAddress, group: string | undefined): string {
  if (!group) return `check ${remedies().showRoutes}`
  // A route would not help: sends would succeed, but nothing would arrive.
  if (process.platform === 'linux' && at.family === 6 && at.loopback) {
    return 'Linux has no IPv6 multicast on loopback, so choose another `interface`, an IPv4 `address`, or `peers`'
  }
  return `${remedies().addRoute(at.name, at.family)}, or choose another \`interface\``
}
