import type { Message } from '../../src/base/delivery.js'
import type { ReplicaManager } from '../../src/services/replica/manager.js'
import type { Version } from '../../src/services/replica/version.js'
import { hash32 } from '../../src/wire/checksum.js'

/** Tells a change from another one with the same number. */
export const changeIdOf = (state: string, { count }: Version, { from, data }: Message): string =>
  `${state} ${count} ${from.incarnation} ${hash32(data)}`

/**
 * Survivors give the last changes of their lineage other versions (unstable-tails.ts). A dead sender
 * may have confirmed such a change under its former version, so a checker has to know both.
 */
export class RenumberedChanges {
  /** By change id. */
  readonly #versions = new Map<string, Version[]>()

  versionsOf(changeId: string): readonly Version[] {
    return this.#versions.get(changeId) ?? []
  }

  attach(replicas: ReplicaManager): void {
    const { directory, onMessage, onView } = replicas
    const { count, renumber } = directory
    let message: Message
    let tail: { readonly id: string; readonly state: string; readonly count: number }[] = []
    replicas.onMessage = delivered => {
      message = delivered
      onMessage.call(replicas, delivered)
    }
    directory.count = (state, from, index) => {
      const version = count.call(directory, state, from, index)
      if (version && message.safe !== true)
        tail.push({ id: changeIdOf(state, version, message), state, count: version.count })
      return version
    }
    directory.renumber = versionOf =>
      renumber.call(directory, (state, former) => {
        const next = versionOf(state, former)
        for (const { id, count } of tail.filter(change => change.state === state))
          this.#versions.set(id, [...this.versionsOf(id), { epochs: next.epochs, count }])
        return next
      })
    replicas.onView = event => {
      onView.call(replicas, event)
      tail = []
    }
  }
}
