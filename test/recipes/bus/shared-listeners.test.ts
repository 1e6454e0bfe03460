import { TopicBus } from 'tutti/bus'
import { expect, test } from 'vitest'
import { FORMS } from '../../contract/forms.js'
import { Site } from '../../contract/site.js'

test('many buses add one listener for each event, which stays until the last of them closes', async () => {
  const site = new Site(FORMS.servers, 1)
  const [a] = await site.open()
  const counts = () => ['left', 'quorum'].map(name => a.listenerCount(name))
  const buses = Array.from({ length: 12 }, (_, i) => new TopicBus(a, `bus ${i}`))
  expect(counts()).toEqual([1, 1])
  for (const bus of buses.splice(1)) bus.close()
  await site.run(100)
  expect(counts()).toEqual([1, 1])
  buses[0].close()
  await site.run(100)
  expect(counts()).toEqual([0, 0])
})

test('each of many buses learns that its member has left', async () => {
  const site = new Site(FORMS.servers, 1)
  const [a] = await site.open()
  const reads = Array.from({ length: 12 }, (_, i) => new TopicBus(a, `bus ${i}`).subscribe('>').next())
  await site.until(a.leave())
  expect(await site.until(Promise.all(reads))).toEqual(Array(12).fill({ done: true, value: undefined }))
})
