import { writeFile } from 'node:fs/promises'
import { isIP } from 'node:net'
import { networkInterfaces } from 'node:os'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { wholeNumber } from '../../member-options.js'
import { print, printable, styler } from '../../terminal.js'

export interface DiagramFlags {
  readonly web?: true | number
  readonly listen?: string
  readonly svg?: string
  readonly seed?: number
}

const WEB_PORT = 7477
const PORT_MAX = 65_535
const SEED = 1
const LOOPBACK = '127.0.0.1'
/** The options of the demo with real processes. */
const OTHERS = ['members', 'seconds', 'loss', 'json']

/** Adds the options that draw runs of the simulator instead of starting processes. */
export function addDiagramOptions(command: Command): Command {
  const web = `serve a page that shows the protocols at work (default port: ${WEB_PORT}, or a free one)`
  const svg = 'write a diagram of a loss, its repair and a view change to a file'
  return command
    .addOption(new Option('--web [port]', web).argParser(atMost(PORT_MAX)).conflicts(OTHERS))
    .option('--listen <address>', `with --web: local address to serve the page on (default: ${LOOPBACK})`)
    .addOption(new Option('--svg <file>', svg).conflicts([...OTHERS, 'web']))
    .option(
      '--seed <n>',
      `with --web or --svg: seed of the simulator (default: ${SEED})`,
      atMost(Number.MAX_SAFE_INTEGER),
    )
}

/** Resolves to false if the flags ask for no diagram. The simulator is loaded only if they do. */
export async function showDiagram({ web, listen, svg, seed }: DiagramFlags, command: Command): Promise<boolean> {
  if (listen !== undefined && web === undefined) command.error("error: option '--listen' needs '--web'")
  if (web !== undefined) await serve(listen ?? LOOPBACK, web, seed)
  else if (svg !== undefined) await writeFile(svg, await (await import('./picture.js')).pictureOf(seed ?? SEED))
  else if (seed !== undefined) command.error("error: option '--seed' needs '--web' or '--svg'")
  return web !== undefined || svg !== undefined
}

async function serve(host: string, wanted: true | number, seed: number | undefined): Promise<void> {
  const { DemoSite } = await import('./site.js')
  const site = new DemoSite(error => process.stderr.write(`${printable(error.message)}\n`))
  const port = await site.listen(host, wanted === true ? undefined : wanted, WEB_PORT)
  site.prepare(seed ?? SEED)
  const style = styler(process.stdout)
  const urls = addressesOf(host).map(address => {
    const url = `http://${isIP(address) === 6 ? `[${address}]` : address}:${port}/`
    return `  ${style('bold', seed === undefined ? url : `${url}#seed=${seed}`)}`
  })
  const hint = host === LOOPBACK ? 'To open it on other devices, add --listen 0.0.0.0. ' : ''
  print(['The demo is open at', '', ...urls, '', style('dim', `${hint}Press Ctrl-C to stop.`)])
  await new Promise(resolve => process.once('SIGINT', resolve).once('SIGTERM', resolve))
  site.close()
}

/** Returns the addresses at which a browser can reach a server that listens on `host`. */
function addressesOf(host: string): string[] {
  if (host !== '0.0.0.0' && host !== '::') return [host]
  return Object.values(networkInterfaces())
    .flatMap(list => list ?? [])
    .filter(({ family }) => family === 'IPv4')
    .map(({ address }) => address)
}

const atMost =
  (max: number) =>
  (text: string): number => {
    if (wholeNumber(text) > max) throw new InvalidArgumentError(`It must be at most ${max}.`)
    return Number(text)
  }
