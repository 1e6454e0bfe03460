import type { Group } from 'tutti'
import { joinOthers } from './joining.js'
import { type LatencyCommand, type LatencyReply, programOf, type RunSettings } from './settings.js'

const PROBE_BYTES = 100
/** First byte of a timed message. That of all others is 0. */
const PROBE = 1
/**
 * The number of warm-up messages per sample. During the warm-up, V8's compiler threads compete with the members for the
 * CPU.
 */
const WARM_UPS = 2
const TICK_MS = 1

/** A member process of the latency benchmark. */
async function main(settings: RunSettings & { readonly rank: number }): Promise<void> {
  process.on('disconnect', () => process.exit())
  const { members, order, safe, rank, port } = settings
  const group = await joinOthers(settings.group, {
    name: `member-${rank}`,
    interface: settings.interface,
    expect: members,
    port,
    order,
    safe,
  })
  const reply = (message: LatencyReply) => process.send!(message)
  const load = new PacedLoad(group, new Uint8Array(settings.bytes))
  const probe = new Probe(group, ms => reply({ kind: 'latencies', ms }))
  let messages = 0
  const read = (bytes: Uint8Array, offset: number) => {
    if (bytes[offset] !== PROBE) messages++
    else if (probe.isUnderWay) probe.onDelivered()
  }
  if (programOf(settings) === 'batch') group.on('batch', batch => batch.forEach(read))
  else group.on('message', ({ data }) => read(data, 0))
  group.on('drain', () => {
    probe.resume()
    load.resume()
  })
  process.on('message', (command: LatencyCommand) => {
    if (command.kind === 'load') load.begin(command.perSecond)
    else if (command.kind === 'probe') probe.begin(command.samples, command.msMax)
    else reply({ kind: 'count', atMs: performance.now(), messages })
  })
  const { incarnation } = group.self
  reply({ kind: 'ready', rank: group.view.members.findIndex(member => member.incarnation === incarnation) })
}

/** Sends at a constant rate. Messages that are late because the window was closed are sent as soon as it opens. */
class PacedLoad {
  readonly #group: Group
  readonly #message: Uint8Array
  #timer: NodeJS.Timeout | undefined
  #perMs = 0
  #sinceMs = 0
  #sent = 0

  constructor(group: Group, message: Uint8Array) {
    this.#group = group
    this.#message = message
  }

  begin(perSecond: number): void {
    clearInterval(this.#timer)
    this.#perMs = perSecond / 1000
    this.#sinceMs = performance.now()
    this.#sent = 0
    if (perSecond > 0) this.#timer = setInterval(() => this.resume(), TICK_MS)
  }

  resume(): void {
    const due = (performance.now() - this.#sinceMs) * this.#perMs
    while (this.#sent + 1 <= due && this.#group.offer(this.#message)) this.#sent++
  }
}

/** Sends one message at a time and measures the time until this member delivers it. */
class Probe {
  isUnderWay = false
  readonly #group: Group
  readonly #onDone: (ms: number[]) => void
  readonly #message = new Uint8Array(PROBE_BYTES).fill(PROBE)
  #ms: number[] = []
  #samples = 0
  #warmUps = 0
  #endMs = 0
  #sentAtMs = 0
  #isWaiting = false

  constructor(group: Group, done: (ms: number[]) => void) {
    this.#group = group
    this.#onDone = done
  }

  begin(samples: number, msMax: number): void {
    this.#ms = []
    this.#warmUps = WARM_UPS * samples
    this.#samples = samples + this.#warmUps
    this.#endMs = performance.now() + msMax
    this.isUnderWay = true
    this.#send()
  }

  onDelivered(): void {
    const nowMs = performance.now()
    this.#ms.push(nowMs - this.#sentAtMs)
    if (this.#ms.length < this.#samples && nowMs < this.#endMs) return this.#send()
    this.isUnderWay = false
    // A measurement that ended early counts all its samples, those of the warm-up too.
    this.#onDone(this.#ms.length === this.#samples ? this.#ms.slice(this.#warmUps) : this.#ms)
  }

  /** Sends the message that a closed window refused. The latency includes the wait. */
  resume(): void {
    if (this.#isWaiting) this.#isWaiting = !this.#group.offer(this.#message)
  }

  #send(): void {
    this.#sentAtMs = performance.now()
    this.#isWaiting = !this.#group.offer(this.#message)
  }
}

await main(JSON.parse(process.argv[2]))
