import type { Group } from 'tutti'
import { MQEmitterTutti } from 'tutti/mqemitter'
import { expect } from 'vitest'

/** The archives with MQTT queues have one message with this payload, which is queued for all of these devices. */
export const PAYLOAD = 'x'.repeat(10_000)
export const DEVICES = Array.from({ length: 20 }, (_, i) => ({ clientId: `device ${i}` }))

export async function storeAt(group: Group, name: string) {
  const { persistence } = new MQEmitterTutti(group, { name })
  await persistence.setup({ id: group.self.name, clients: {} })
  return persistence
}

export async function expectQueues(store) {
  const queues = await Promise.all(DEVICES.map(({ clientId }) => store.outgoingStream({ id: clientId }).toArray()))
  expect(queues.map(queue => queue.map(({ payload }) => `${payload}`))).toEqual(DEVICES.map(() => [PAYLOAD]))
}
