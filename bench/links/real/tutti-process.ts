import { type Group, type JoinOptions, openGroup } from 'tutti'
import { loadCipher } from '../../../src/node/crypto/native-cipher.js'
import { openSignatures } from '../../../src/node/crypto/signatures.js'
import { openMovingNetwork } from '../../../src/node/network/moving-network.js'
import { NodeClock } from '../../../src/node/process/node-clock.js'
import { NodeRandom } from '../../../src/node/process/node-random.js'
import { checkOptions } from '../../../src/runtime/options.js'
import { joinOptionsOf, LinkApplication } from '../application.js'
import type { LinkScenario } from '../scenario.js'
import { perform } from './player.js'
import { machineClock } from './schedule.js'

export interface TuttiSettings {
  readonly scenario: LinkScenario
  readonly group: string
  readonly rank: number
  readonly options: Pick<JoinOptions, 'interface' | 'peers' | 'byzantine'>
}

/** The process of a member. */
async function main({ scenario, group: groupName, rank, options }: TuttiSettings): Promise<void> {
  process.on('disconnect', () => process.exit())
  const group = await open(groupName, { ...joinOptionsOf(scenario, rank), ...options }, 1_024 * scenario.bufferKiB)
  // Without a listener, the views of the joins would wait for the application.
  group.on('view', () => {})
  await perform(({ startMs }) => {
    const application = new LinkApplication(group, scenario, rank, machineClock, startMs)
    return () => application.stop()
  })
}

/** Joins with the scenario's receive buffer, whereas `join` always requests a large one. */
async function open(group: string, options: JoinOptions, receiveBufferBytes: number): Promise<Group> {
  const checked = checkOptions(group, options)
  const { name, byzantine, keyring } = checked
  return openGroup(group, options, {
    network: await openMovingNetwork({ ...checked, receiveBufferBytes, findsEveryMember: byzantine !== undefined }),
    clock: new NodeClock(),
    random: new NodeRandom(),
    signatures: byzantine && openSignatures(name, byzantine.key, byzantine.members),
    cipher: keyring && (await loadCipher()),
  })
}

await main(JSON.parse(process.argv[2]))
