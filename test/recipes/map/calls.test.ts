import { describe, expect, test } from 'vitest'
import { follow, mapWorld } from '../../setup/maps.js'

describe('increment', { tags: 'slow' }, () => {
  test('gives each call its own sum', async () => {
    const { sim, a, b, c } = await mapWorld<number>()
    const sums = await sim.until(Promise.all(Array.from({ length: 90 }, (_, i) => [a, b, c][i % 3].map.increment('k'))))
    expect(sums.sort((x, y) => x - y)).toEqual(sums.map((_, i) => i + 1))
    expect(await sim.until(a.map.increment('k', -0.5))).toBe(89.5)
  })

  test('leaves other values alone, and refuses wrong arguments', async () => {
    const { sim, a } = await mapWorld()
    const values = { text: '1', nil: null, list: [1], poll: { votes: 1 }, large: Number.MAX_SAFE_INTEGER }
    const found: Record<string, string> = {
      text: 'a string, not a number',
      nil: 'null, not a number',
      list: 'an array, not a number',
      poll: 'an object, not a number',
      large: '9007199254740991, so the sum would be out of range',
    }
    for (const [key, value] of Object.entries(values)) {
      await sim.until(a.map.set(key, value))
      await expect(sim.until(a.map.increment(key))).rejects.toThrow(
        `cannot increment ${key} by 1: its value is ${found[key]}`,
      )
    }
    for (const rest of [['1'], [Number.NaN], [{ ttl: 5 }], [1, { tll: 5 }], [1, { ttl: 0 }], [1, 5]] as never[][])
      await expect(a.map.increment('k', ...(rest as []))).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
    expect(Object.fromEntries(a.map)).toEqual(values)
  })

  test('does not blame a value that was written after it had failed', async () => {
    const { sim, a } = await mapWorld()
    await sim.until(a.map.set('k', 'text'))
    const refusal = a.map.increment('k').catch(({ message }) => message)
    await sim.until(a.map.set('k', 1))
    expect(await refusal).toContain('Another write has changed the entry since')
  })
})

describe('a conditional delete', () => {
  test('succeeds at one member, and never removes a value that fails the condition', async () => {
    const { sim, a, b, c } = await mapWorld<string>()
    const isOld = { if: (value: string) => value === 'old' }
    await sim.until(a.map.set('k', 'old'))
    await sim.run(10)
    expect(
      (await sim.until(Promise.all([a, b, c].map(({ map }) => map.delete('k', isOld))))).filter(Boolean),
    ).toHaveLength(1)
    await sim.until(a.map.set('k', 'old'))
    const slow = b.map.delete('k', { if: value => sim.sleep(50).then(() => isOld.if(value)) })
    await sim.run(20)
    await sim.until(c.map.set('k', 'new'))
    expect([await sim.until(slow), b.map.get('k')]).toEqual([false, 'new'])
  })

  test('is not declined because of a stale copy', async () => {
    const { sim, exclude, a, c } = await mapWorld<string>()
    const back = await exclude('c')
    await sim.until(a.map.set('k', 'mine'))
    const deleted = c.map.delete('k', { if: value => value === 'mine' })
    await back()
    expect([await sim.until(deleted), a.map.size]).toEqual([true, 0])
  })

  test('tells a stored undefined from no entry, and needs a function', { tags: 'slow' }, async () => {
    const { sim, a } = await mapWorld()
    await sim.until(a.map.set('k', undefined))
    const remove = () => sim.until(a.map.delete('k', { if: value => value === undefined }))
    expect([await remove(), await remove()]).toEqual([true, false])
    await expect(a.map.delete('k', { if: false as never })).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
  })
})

test('sync waits for the writes that a separated member has missed, and is no change', { tags: 'slow' }, async () => {
  const { sim, exclude, a, c } = await mapWorld()
  const events = follow(a.map.watch())
  const back = await exclude('c')
  await sim.until(a.map.set('k', 1))
  const read = c.map.sync().then(() => c.map.get('k'))
  const aborted = c.map.sync({ signal: AbortSignal.abort() }).catch(({ code }) => code)
  await back()
  expect(await sim.until(Promise.all([read, aborted]))).toEqual([1, 'ERR_TUTTI_ABORTED'])
  expect([events, a.map.size]).toEqual([['set k >1 write'], 1])
})

describe('watch', () => {
  test('reports the present entries and then the changes, under a prefix', { tags: 'slow' }, async () => {
    const { sim, a, b } = await mapWorld()
    await sim.until(Promise.all([a.map.set('api/1', 1), a.map.set('web/1', 1)]))
    const events = follow(a.map.watch({ prefix: 'api/', initial: true }))
    await sim.until(
      Promise.all([b.map.set('api/1', 2), b.map.delete('api/none'), b.map.set('api/2', undefined), b.map.clear()]),
    )
    await sim.run(10)
    a.map.close()
    await sim.run(1)
    expect(events).toEqual([
      'set api/1 >1 sync',
      'set api/1 1>2 write',
      'set api/2 > write',
      'delete api/1 2> write',
      'delete api/2 > write',
      'end',
    ])
  })

  test('reports the difference after a separation', async () => {
    const { sim, exclude, a, c } = await mapWorld()
    for (const key of ['same', 'changed', 'gone']) await sim.until(c.map.set(key, [1]))
    const events = follow(c.map.watch())
    const back = await exclude('c')
    await sim.until(Promise.all([a.map.set('changed', [2]), a.map.delete('gone'), a.map.set('new', [3])]))
    await back()
    expect(events).toEqual(['delete gone 1> sync', 'set changed 1>2 sync', 'set new >3 sync'])
  })

  test('keeps a bounded number of events for a slow reader, whose copy still becomes right', {
    tags: 'slow',
  }, async () => {
    const { sim, a } = await mapWorld<number>()
    const watcher = a.map.watch()
    const churn = (i: number) => [a.map.set(`${i % 7}`, i), a.map.set(`once ${i}`, i), a.map.delete(`once ${i}`)]
    await sim.until(Promise.all(Array.from({ length: 1_000 }, (_, i) => churn(i)).flat()))
    const expected = new Map(a.map)
    await sim.until(a.group.leave())
    const copy = new Map<string, number>()
    let count = 0
    for await (const { type, key, value, previous } of watcher) {
      expect(previous).toBe(copy.get(key))
      if (type === 'set') copy.set(key, value)
      else copy.delete(key)
      count++
    }
    expect(copy).toEqual(expected)
    expect(count).toBeLessThan(1_024 + 7)
  })

  test('ends with its signal, its loop or its disposal, and refuses wrong options', { tags: 'slow' }, async () => {
    const { sim, a } = await mapWorld()
    const stop = new AbortController()
    const watchers = [a.map.watch({ signal: stop.signal }), a.map.watch(), a.map.watch()]
    const events = watchers.map(follow)
    stop.abort()
    await watchers[1].return()
    watchers[2][Symbol.dispose]()
    await sim.until(a.map.set('k', 1))
    expect(events).toEqual([['ERR_TUTTI_ABORTED'], ['end'], ['end']])
    for (const options of ['api/', { prefx: 'a' }, { prefix: 1 }, { initial: 1 }, { signal: 1 }])
      expect(() => a.map.watch(options as never)).toThrow(expect.objectContaining({ code: 'ERR_TUTTI_OPTION' }))
  })
})

test('a write with an unknown option changes nothing', async () => {
  const { sim, a } = await mapWorld()
  await sim.until(a.map.set('k', 1))
  const [misspelt, misplaced] = [{ tttl: 5 }, { ttl: 5 }] as never[]
  await expect(a.map.clear(misplaced)).rejects.toThrow('map.clear: unknown option ttl')
  await expect(a.map.delete('k', misplaced)).rejects.toThrow('map.delete: unknown option ttl')
  await expect(a.map.set('k', 2, misspelt)).rejects.toThrow('map.set: unknown option tttl (did you mean ttl?)')
  await sim.until(a.map.sync())
  expect(a.map.get('k')).toBe(1)
  await expect(a.map.sync(misplaced)).rejects.toMatchObject({ code: 'ERR_TUTTI_OPTION' })
})
