import type { Adapter } from 'socket.io-adapter'
import { type Group, TuttiError } from 'tutti'
import { refuseForeignGroup } from '../../base/foreign-group.js'
import { rejectUnknownOptions } from '../../base/unknown-options.js'
import { TuttiAdapter } from './adapter.js'
import { ServerCluster } from './cluster.js'
import { onceListening } from './listening.js'
import type { Recovery, SocketNamespace } from './sessions.js'

/** Options of `createAdapter`. */
export interface AdapterOptions {
  /** Servers of one group that use the same name form a cluster. Default: 'main'. */
  readonly name?: string | undefined
  /**
   * With 'total' (default), all clients receive broadcasts in the same order. 'fifo' is faster, but it keeps only the
   * order of each server's calls, does not resend what a server missed while it was cut off, and cannot be combined
   * with `connectionStateRecovery`.
   */
  readonly order?: 'total' | 'fifo' | undefined
  /**
   * What happens to broadcasts while this server cannot reach a quorum. With 'wait' (default), they are delivered once
   * it can, in the same order for all clients. With 'local', the clients of this server receive them at once, and those
   * of other servers never do.
   */
  readonly whenBlocked?: 'wait' | 'local' | undefined
}

const OPTIONS = new Set(['name', 'order', 'whenBlocked'])

/** How long a server can be cut off from the others before its clients lose events. */
const ABSENCE_MS = 10_000
/**
 * How long a server may take to notice that a client has lost its connection: `pingInterval` and `pingTimeout` of
 * Socket.IO, plus a margin.
 */
const UNNOTICED_MS = 60_000

/** The sessions of a crashed server expire early by at most this time. */
const heartbeatMsOf = ({ maxDisconnectionDuration }: Recovery): number =>
  Math.max(100, Math.min(maxDisconnectionDuration / 10, 60_000))

/**
 * Connects a Socket.IO server to the other servers in the group: `new Server(http, { adapter:
 * createAdapter(join('chat')) })`. By default, all clients of all servers receive broadcasts in the same order. Clients
 * can connect once this server has joined the group. If it cannot join, they receive the error.
 */
export function createAdapter(group: Group | Promise<Group>, options: AdapterOptions = {}): (nsp: object) => Adapter {
  rejectUnknownOptions('createAdapter', options, OPTIONS)
  refuseForeignGroup(group)
  const { name = 'main', order = 'total', whenBlocked = 'wait' } = options
  if (order !== 'total' && order !== 'fifo')
    throw new TuttiError('ERR_TUTTI_OPTION', `order is 'total' or 'fifo', not ${order}`)
  if (whenBlocked !== 'wait' && whenBlocked !== 'local')
    throw new TuttiError('ERR_TUTTI_OPTION', `whenBlocked is 'wait' or 'local', not ${whenBlocked}`)
  const joining = Promise.resolve(group)
  // The cluster reports the error.
  joining.catch(() => {})
  const clusters = new WeakMap<object, ServerCluster>()

  function openCluster(server: SocketNamespace['server'], joined: Promise<Group>): ServerCluster {
    const { connectionStateRecovery: recovery } = server.opts
    const cluster = new ServerCluster(joined, {
      name,
      order,
      whenBlocked,
      isSafe: recovery !== undefined,
      keepMs: recovery ? recovery.maxDisconnectionDuration + UNNOTICED_MS : ABSENCE_MS,
      heartbeatMs: recovery ? heartbeatMsOf(recovery) : undefined,
    })
    clusters.set(server, cluster)
    void cluster.closed.then(({ left }) => onceListening(server, () => reopen(server, left)))
    return cluster
  }

  /** A member can have a cluster open only once, so the new one waits until the server has `left` the old one. */
  function reopen(server: SocketNamespace['server'], left: Promise<void>): void {
    const joined = left.then(() => joining)
    const cluster = openCluster(server, joined)
    for (const { adapter } of server._nsps.values()) if (adapter instanceof TuttiAdapter) adapter.enter(cluster)
  }

  // Socket.IO calls the result with `new`, so it must not be an arrow function.
  function adapterOf(nsp: object): Adapter {
    const namespace = nsp as SocketNamespace
    const { server } = namespace
    if (server.opts.connectionStateRecovery && order === 'fifo')
      throw new TuttiError(
        'ERR_TUTTI_OPTION',
        "connectionStateRecovery needs all broadcasts in one order. Remove either that option or order: 'fifo'",
      )
    return new TuttiAdapter(namespace, clusters.get(server) ?? openCluster(server, joining))
  }
  return adapterOf
}
