import { createServer } from 'node:http'
import type { Group } from 'tutti'
import { TopicBus } from 'tutti/bus'

/** Names that a page's snippets take from the surrounding text. `group` is undefined if the snippet joins by itself. */
type Setup = (group: Group) => object | Promise<object>

export const SETUPS: Record<string, Setup> = {
  'docs/guides/leader-and-lock.md': () => ({
    lastNumber: async () => 41,
    write: async () => {},
  }),
  'docs/guides/topics.md': group => ({ bus: group && new TopicBus(group) }),
  'docs/integrations/caches.md': group => ({ bus: new TopicBus(group) }),
  'docs/integrations/cron.md': () => ({ backup: async () => {} }),
  'docs/integrations/socket-io.md': () => ({ http: createServer() }),
  'docs/reference/api/bus.md': group => ({ bus: new TopicBus(group) }),
  'docs/reference/api/lock.md': () => ({ work: async () => {}, takeOver: () => {} }),
}
