import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { Command } from 'commander'
import { type Observer, openObserver } from 'tutti'
import { type Overview, observePage, watch } from 'tutti/observe'
import { FAILED } from '../exit.js'
import { isAddress } from '../host-header.js'
import { addNetworkOptions, type NetworkFlags, networkOptionsOf, wholeNumber } from '../member-options.js'
import { LiveBlock, printable } from '../terminal.js'
import { linesOf } from './lines.js'

interface TopFlags extends NetworkFlags {
  readonly web?: true | number
  readonly json?: boolean
}

const WEB_PORT = 7476
/** Number of surveys after which the command does not wait for further answers. */
const SURVEYS_MAX = 4

export function topCommand(): Command {
  const command = new Command('top')
    .description('show the members of a group, their rates, and which of them slow it down')
    .argument('<group>', 'name of the group')
    .option(
      '--web [port]',
      `serve a page with a history of views on 127.0.0.1 (default port: ${WEB_PORT})`,
      wholeNumber,
    )
    .option('--json', 'print one JSON object and exit')
    .addHelpText(
      'after',
      `
The command does not join the group. On a terminal it runs until Ctrl-C;
otherwise it prints the state once. The exit code is 1 if no member answers.

"leader" marks group.leader, not the leader of a job.
\`tutti state\` lists the leaders of jobs.

Example:
  tutti top orders`,
    )
  return addNetworkOptions(command).action(async (group: string, flags: TopFlags) => {
    const observer = await openObserver(group, networkOptionsOf(flags))
    if (flags.web !== undefined) return serve(observer, flags.web === true ? WEB_PORT : flags.web)
    if (process.stdout.isTTY && !flags.json) return showLive(observer)
    const overview = await look(observer)
    process.stdout.write(flags.json ? `${JSON.stringify(overview)}\n` : `${linesOf(overview).join('\n')}\n`)
    if (isEmpty(overview)) process.exitCode = FAILED
    await observer.close()
  })
}

/** Rates need two reports of a member. */
const hasRates = ({ views, outside }: Overview): boolean =>
  [...views.flatMap(({ members }) => members), ...outside].every(({ rates }) => rates !== undefined)

const isEmpty = ({ views, outside }: Overview): boolean => views.length + outside.length === 0

/** Resolves with the group's state and its rates, or without members if none answers. */
function look(observer: Observer): Promise<Overview> {
  return new Promise(resolve => {
    let surveys = 0
    const stop = watch(observer, overview => {
      surveys++
      const lacksAnswers =
        isEmpty(overview) || overview.alerts.some(({ reason }) => reason === 'no-answer' || reason === 'no-quorum')
      if (surveys < SURVEYS_MAX && (lacksAnswers || !hasRates(overview))) return
      stop()
      resolve(overview)
    })
  })
}

function showLive(observer: Observer): void {
  const block = new LiveBlock(process.stdout)
  if (process.stdin.isTTY) block.followEcho(process.stdin)
  block.draw([`looking for ${printable(observer.name)} ...`])
  watch(observer, overview => {
    const lines = linesOf(overview, process.stdout.columns)
    // The block must fit into the terminal to be drawn again in place.
    const room = process.stdout.rows - 2
    const rest = lines.length - room
    block.draw(rest > 0 ? [...lines.slice(0, room), `... and ${rest} more lines`] : lines)
  })
  process.once('SIGINT', () => process.exit())
}

async function serve(observer: Observer, port: number): Promise<void> {
  const server = createServer().listen(port, '127.0.0.1')
  try {
    await once(server, 'listening')
  } catch (error) {
    await observer.close()
    throw error
  }
  const page = observePage(observer, { continuous: true })
  server.on('request', (request, response) => {
    if (isAddress(request.headers.host)) page(request, response)
    else response.writeHead(403, { 'content-type': 'text/plain' }).end('Open this page by its IP address.\n')
  })
  process.stdout.write(`http://127.0.0.1:${(server.address() as AddressInfo).port}/\n`)
}
