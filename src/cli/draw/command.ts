import { hostname } from 'node:os'
import { Command } from 'commander'
import { type Group, join, TuttiError } from 'tutti'
import { type ClientFlags, clientOption, joinOptionsWithClient } from '../client-option.js'
import { addMemberOptions, faultsOption, openByDefault, partitionOptionsOf, wholeNumber } from '../member-options.js'
import { onOutputError } from '../output.js'
import { PORT_STEP } from '../page-server.js'
import { printable, styler } from '../terminal.js'
import { Board, NAME_CHARS_MAX } from './board.js'
import { DrawSite } from './site.js'

interface DrawFlags extends ClientFlags {
  readonly listen: string
  readonly httpPort?: number
  readonly faults?: string
}

/** The preferred port. A browser keeps the settings of a page only while the port stays the same. */
const HTTP_PORT = 7475
const HTTP_PORTS = `${HTTP_PORT}, ${HTTP_PORT + PORT_STEP}, ...`
const PORT_MAX = 65_535
const EVERY_ADDRESS: readonly string[] = ['0.0.0.0', '::']
const LOOPBACK = /^(127\.|::1$|localhost$)/

export function drawCommand(): Command {
  const command = new Command('draw')
    .description('a whiteboard in the browser, shared by all members on the local network')
    .argument('<group>', 'name of the group')
    .addHelpText(
      'after',
      `
Example:
  tutti draw party --name alice

Each person runs the command and opens the address that it prints. The drawing
lives as long as one member runs. With --listen 0.0.0.0, phones can open the
page too. There is no password: everyone who can reach the page can draw.`,
    )
  return addMemberOptions(command)
    .addOption(clientOption())
    .option('--listen <address>', 'local address to serve the page on', '127.0.0.1')
    .option('--http-port <port>', `port of the page (default: the first free one of ${HTTP_PORTS})`, wholeNumber)
    .addOption(faultsOption())
    .action(draw)
}

async function draw(groupName: string, flags: DrawFlags): Promise<void> {
  const { name = hostname(), httpPort, listen, faults } = flags
  if (httpPort !== undefined && httpPort > PORT_MAX)
    throw new TuttiError('ERR_TUTTI_OPTION', `--http-port must be at most ${PORT_MAX}, not ${httpPort}`)
  const stop = new AbortController()
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => stop.abort())
  const stopped = new Promise<void>(resolve => stop.signal.addEventListener('abort', () => resolve()))
  // Ignore errors of the output, because the page works without a terminal.
  onOutputError(() => {})
  const waiting = ({ remedy }: { readonly remedy: string }) => print(style('dim', `waiting: ${printable(remedy)}`))
  let group: Group
  try {
    // A whiteboard is of use to each side of a network partition, and `Board` merges the drawings later.
    const partition = partitionOptionsOf(undefined, 'continue')
    const options = openByDefault(joinOptionsWithClient(flags))
    group = await join(groupName, { ...options, ...partition, faults, signal: stop.signal, waiting })
  } catch (error) {
    if (stop.signal.aborted) return
    throw error
  }
  let failure: Error | undefined
  group.on('error', error => {
    failure = error
    print(style('red', printable(error.message)))
  })
  // Discard the messages of other programs that use the group, so that they are not held up.
  group.on('message', () => {})
  const left = new Promise<void>(resolve => group.once('left', resolve))
  let site: DrawSite | undefined
  try {
    const board = await Promise.race([Board.open(group), stopped])
    if (board === undefined) return
    site = new DrawSite(board, name.slice(0, NAME_CHARS_MAX))
    const port = await site.listen(listen, httpPort, HTTP_PORT)
    print(greeting(group, listen, port))
    await Promise.race([stopped, left])
    if (!stop.signal.aborted) throw failure ?? new TuttiError('ERR_TUTTI_LEFT', 'this member has left the group')
  } finally {
    site?.close()
    await group.leave()
  }
}

/** Says which address to open, and how others can join. */
function greeting(group: Group, listen: string, port: number): string {
  const { address } = group.self.endpoint
  const host = EVERY_ADDRESS.includes(listen) ? address : listen
  const url = `http://${host.includes(':') ? `[${host}]` : host}:${port}`
  const secret = group.stats().sealed ? ' --secret-file FILE' : ''
  const lines = ['', `The whiteboard is open at ${style('bold', url)}`, '']
  lines.push(`On other machines of this network:  tutti draw ${printable(group.name)}${secret}`)
  if (!LOOPBACK.test(host)) lines.push('On phones: type the address above. Everyone who can reach it can draw.')
  else if (!LOOPBACK.test(address)) lines.push(`For phones, start it with:           --listen ${address}`)
  return [...lines, style('dim', 'Ctrl-C leaves.'), ''].join('\n')
}

const style = styler(process.stdout)
const print = (text: string): void => void process.stdout.write(`${text}\n`)
