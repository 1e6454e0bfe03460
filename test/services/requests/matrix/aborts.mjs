// Programs that abort many of their calls, beside workers that ignore the signal.
import {
  abortAfter,
  anyOf,
  group,
  hangs,
  kept,
  percent,
  poisson,
  random,
  row,
  serial,
  stream,
  takes,
  throws,
  times,
  to,
} from './kit.mjs'

const typeAhead = (name, text, handlers, perSecond, share = 0.8) =>
  row(name, `type-ahead, ${percent(share)} are aborted and left out, ${text}`, async () => {
    const options = () => ({ timeoutMs: 2_000, ...(random() < share && abortAfter(60)) })
    return { calls: kept(await poisson(perSecond, 40, to(await group(handlers()), options))) }
  })
typeAhead('type-hung', '1 of 3 hangs', () => [hangs, takes(150), takes(150)], 30)
typeAhead('type-hung-60', '1 of 3 hangs', () => [hangs, takes(150), takes(150)], 30, 0.6)
typeAhead('type-unequal', '1 of 3 is a third as fast', () => [serial(240), serial(80), serial(80)], 20)
typeAhead('type-equal', 'equal workers, 85 % busy', () => times(3, () => serial(100)), 25)
typeAhead('type-broken', '1 of 3 throws', () => [throws, takes(150), takes(150)], 30)

const hedged = (name, text, handlers, perSecond) =>
  row(name, `two are sent, the loser is aborted, ${text}`, async () => {
    const { callers } = await group(handlers())
    const request = i => {
      const loser = new AbortController()
      return Promise.any(
        times(2, () => callers[0].request('x', i, { timeoutMs: 2_000, signal: loser.signal })),
      ).finally(() => loser.abort())
    }
    return { calls: await poisson(perSecond, 30, request) }
  })
hedged('hedge-equal', '4 workers, 80 % busy', () => times(4, () => serial(40)), 40)
hedged('hedge-unequal', '4 unequal workers', () => [30, 40, 60, 80].map(ms => serial(ms)), 30)
hedged('hedge-hung', '2 of 4 hang', () => [hangs, hangs, takes(50), takes(50)], 30)

const cancel = (name, share) =>
  row(name, `users cancel ${percent(share)}, and a fourth worker starts`, async () => {
    const g = await group([serial(6), serial(6), serial(6), undefined])
    const request = to(g, () => (random() < share ? abortAfter(3) : {}))
    await stream(300, 6, request)
    g.workers[3].respond('x', serial(6))
    return { calls: await stream(300, 3, request) }
  })
cancel('cancel', 0.05)
cancel('cancel-40', 0.4)

const manyCancel = (name, text, starts) =>
  row(name, `20 callers, users cancel 2 %, 4 workers, 70 % busy${text}`, async () => {
    const g = await group([...times(4, () => serial(40)), undefined], { callers: 20 })
    const request = anyOf(g, () => ({ timeoutMs: 2_000, ...(random() < 0.02 && abortAfter(20)) }))
    await poisson(70, 25, request)
    if (starts) g.workers[4].respond('x', serial(40))
    return { calls: kept(await poisson(70, 20, request)) }
  })
manyCancel('many-cancel', '', false)
manyCancel('many-added', ', and a fifth starts', true)
