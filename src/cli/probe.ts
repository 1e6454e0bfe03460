import { networkInterfaces } from 'node:os'
import { Command } from 'commander'
import { type InterfaceReport, type ProbeReport, probe } from 'tutti'
import { FAILED } from './exit.js'
import { positiveNumber, wholeNumber } from './member-options.js'
import { print, styler } from './terminal.js'

interface ProbeFlags {
  readonly interface?: readonly string[]
  readonly address?: string
  readonly port?: number
  readonly seconds?: number
  readonly json?: boolean
}

/** On a terminal, the first report comes after this time for each interface. */
const GLANCE_MS = 1_000
const LISTEN_MS_MAX = 2 ** 31 - 1
/** A finding is printed once it has lasted this long, because a host's multicasts and answers do not begin together. */
const SETTLE_MS = 500

export function probeCommand(): Command {
  return new Command('probe')
    .description('check whether multicast works on this machine and to other hosts, and how to fix it')
    .option('--interface <interface...>', 'network interfaces, by address or name (default: all)', addInterfaces)
    .option('--address <address>', 'multicast address to test, IPv4 or IPv6')
    .option('--port <port>', 'UDP port to test', wholeNumber)
    .option('--seconds <s>', 'how long to listen on each interface', positiveNumber)
    .option('--json', 'print the report as one JSON object')
    .addHelpText(
      'after',
      `
Run it on several hosts to see whether multicast works between them. Without
--seconds, it listens for them until Ctrl-C on a terminal, or else for 5 s.
The exit code is 1 if multicast works on no interface, even within this host.

Example:
  tutti probe --interface eth0 --seconds 20`,
    )
    .action(async (flags: ProbeFlags) => {
      const { interface: interfaces, address, port, seconds } = flags
      const isLive = process.stdout.isTTY && !flags.json && seconds === undefined
      const listenMs = isLive ? GLANCE_MS : seconds && seconds * 1000
      const report = await probe({ interfaces, address, port, listenMs })
      process.stdout.write(flags.json ? `${JSON.stringify(report)}\n` : textOf(report))
      if (!report.interfaces.some(each => each.multicast)) process.exitCode = FAILED
      else if (isLive) await keepListening(report, flags)
    })
}

/** Only commas separate the names, because those of Windows contain spaces. */
const addInterfaces = (text: string, earlier: readonly string[] = []): string[] => [...earlier, ...text.split(',')]

/** Listens on the interface that leads to other hosts, and prints its report again whenever the verdict changes. */
async function keepListening({ interfaces }: ProbeReport, { address, port }: ProbeFlags): Promise<void> {
  const outward = interfaces.filter(each => each.multicast && !ownAddress(each.address)?.internal)
  const main = outward.find(({ isChosen }) => isChosen) ?? outward.at(0)
  if (main === undefined) return
  process.once('SIGINT', () => process.exit())
  print(['', `Listening on ${main.interface} until Ctrl-C. Run \`tutti probe\` on the other hosts.`])
  let printed = verdictOf(main)
  let latest = { verdict: printed, sinceMs: 0 }
  const progress = (report: InterfaceReport): void => {
    const [verdict, nowMs] = [verdictOf(report), performance.now()]
    if (verdict !== latest.verdict) latest = { verdict, sinceMs: nowMs }
    if (verdict === printed || nowMs - latest.sinceMs < SETTLE_MS) return
    printed = verdict
    print(['', ...linesOf(report)])
  }
  const last = await probe({ interfaces: [main.address], address, port, listenMs: LISTEN_MS_MAX, progress })
  print(['', ...last.interfaces.flatMap(linesOf)])
}

const ownAddress = (address: string) =>
  Object.values(networkInterfaces())
    .flat()
    .find(own => own?.address === address.split('%')[0])

const otherHosts = (endpoints: InterfaceReport['heard']): string[] =>
  [...new Set(endpoints.map(({ address }) => address))].filter(address => !ownAddress(address)).sort()

/** What the probe has shown. Packets from this host show nothing about the network. */
function verdictOf(report: InterfaceReport): string {
  const style = styler(process.stdout)
  if (!report.multicast) return style('red', 'no multicast')
  const [heard, answered] = [otherHosts(report.heard), otherHosts(report.answered)]
  const mutual = heard.filter(host => answered.includes(host))
  const oneWay = [...heard, ...answered].filter(host => !mutual.includes(host))
  const findings = [
    mutual.length > 0 && style('green', `multicast works to and from ${mutual.join(', ')}`),
    oneWay.length > 0 && style('red', `only one direction was shown with ${oneWay.join(', ')}`),
  ]
  return (
    findings.filter(Boolean).join('; ') || style('yellow', 'multicast works within this host; no other host was heard')
  )
}

function textOf({ platform, native, interfaces }: ProbeReport): string {
  const lines = [`${platform}; fast sockets (package koffi): ${native ? 'yes' : 'no'}`]
  for (const each of interfaces) lines.push('', ...linesOf(each))
  if (interfaces.length === 0) lines.push('No network interface has an address of this family.')
  return lines.map(line => `${line}\n`).join('')
}

function linesOf(each: InterfaceReport): string[] {
  const style = styler(process.stdout)
  const route = `${each.isDefaultRoute ? ', default route' : ''}${each.isChosen ? ', used by `join` with a secret' : ''}`
  const lines = [`${style('bold', each.interface)} (${each.address}${route}): ${verdictOf(each)}`]
  if (each.multicast) {
    const list = (endpoints: typeof each.heard) => endpoints.map(({ address, port }) => `${address}:${port}`).join(', ')
    const heard = list(each.heard)
    const trains = each.trainsCut ? (each.trainsJoined ? 'sent and received' : 'sent, but not received') : 'no'
    lines.push(
      `  other probes:   ${heard === '' ? 'none (if one ran on another host meanwhile, use `peers` or check the firewalls)' : heard}`,
      `  their answers:  ${list(each.answered) || 'none'}`,
      `  trains:         ${trains} (several packets in one system call); GRO forwarding ${each.groForwarding}`,
      `  reads:          ${each.batchedReads ? 'in batches (all waiting packets in one system call)' : 'one by one'}`,
      `  packet size:    ${each.packetBytes} bytes`,
      `  receive buffer: ${each.receiveBufferBytes} bytes`,
    )
  }
  for (const sentence of each.advice) lines.push(`  ${style('yellow', 'fix:')} ${sentence}`)
  return lines
}
