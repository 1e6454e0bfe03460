import type { JoinOptions } from 'tutti'
import { type SubscribeOptions, TopicBus } from 'tutti/bus'
import { ReplicatedMap } from 'tutti/map'
import { FORMS, type FormName } from '../contract/forms.js'
import { Site } from '../contract/site.js'

export const range = (length: number) => Array.from({ length }, (_, i) => i)
export const never = () => new Promise<never>(() => {})
export const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code)

/** A group in which `b` reads, and may leave. */
export async function shop(form: FormName = 'servers', options: JoinOptions = {}) {
  const sim = new Site(FORMS[form], 1)
  const waits: string[] = []
  const [a, b] = await sim.open({ waiting: ({ call, remedy }) => waits.push(`${call}: ${remedy}`), ...options })
  const [busA, busB] = [new TopicBus(a), new TopicBus(b)]
  /** Resolves with the simulated time that it has taken. */
  const leave = async () => {
    const startMs = sim.nowMs
    await b.leave()
    return sim.nowMs - startMs
  }
  const feed = async (count: number, send = (i: number): Promise<unknown> => busA.publish('order', i)) => {
    await sim.run(200)
    await sim.until(Promise.all(range(count).map(send)))
    await sim.run(10)
  }
  const subscribe = (eachMs: number, options?: SubscribeOptions) => {
    const handled: unknown[] = []
    busB.subscribe('order', { ...options, callback: ({ data }) => sim.sleep(eachMs).then(() => handled.push(data)) })
    return handled
  }
  const startHandler = async (handler: () => unknown) => {
    let hasStarted = false
    busB.respond('work', () => {
      hasStarted = true
      return handler()
    })
    const reply = codeOf(busA.request('work', null, { timeoutMs: 20_000 }))
    await sim.runUntil(() => hasStarted)
    return { reply }
  }
  return { sim, a, b, busA, busB, waits, leave, feed, subscribe, startHandler }
}

export type Shop = Awaited<ReturnType<typeof shop>>
type Body = () => Promise<unknown>

export async function loop(events: AsyncIterable<object>, body: Body): Promise<void> {
  for await (const event of events) if (!('view' in event && 'change' in event)) await body()
}

/** By what it reads: starts a reader at `b`, and returns a function that sends it a message. */
export const READERS: Record<string, (shop: Shop, body: Body) => Promise<(i: number) => Promise<unknown>>> = {
  async "the subscription 'callback'"({ busA, busB }, callback) {
    busB.subscribe('callback', { callback })
    return i => busA.publish('callback', i)
  },
  async "the subscription 'loop'"({ busA, busB }, body) {
    void loop(busB.subscribe('loop'), body)
    return i => busA.publish('loop', i)
  },
  async 'the group orders'({ a, b }, body) {
    void loop(b, body)
    return i => a.send(`${i}`, { safe: true })
  },
  async 'the group orders, channel jobs'({ a, b }, body) {
    void loop(b.channel('jobs'), body)
    return i => a.channel('jobs', { receive: false }).send(`${i}`, { safe: true })
  },
  async 'a watcher of the map watched'({ sim }, body) {
    const [atA, atB] = await sim.each(group => ReplicatedMap.open(group, 'watched'))
    void loop(atB.watch(), body)
    return i => atA.set(`${i}`, i)
  },
}

export const tierOf = (form: FormName) => (form === 'servers' ? {} : { tags: 'slow' })
export const ALL_FORMS = Object.keys(FORMS) as FormName[]
