import type { ByzantineFrame, ClaimBatch, SignedVote } from '../../protocol/byzantine/messages.js'
import { batchDigest } from '../../protocol/byzantine/statements.js'
import { FrameReader, tagOf } from '../../protocol/byzantine/transport/packets.js'
import { CONTROL, HEADER_BYTES, kindOf, readU32, signedViewTagOf } from '../../wire/header.js'
import type { Dissected, Dissector } from './dissector.js'

/** A block begins with a channel's tag, a size, and the length of its first message. */
const MESSAGE_AT = HEADER_BYTES + 12

/**
 * Names the packets of a short run of a Byzantine group, in which each block has one message. See
 * proto/byzantine.md.
 */
export class ByzantineDissector implements Dissector {
  readonly #frames = new FrameReader()
  /** Messages by the tag of their block, and by the digest of their batch. */
  readonly #blocks = new Map<number, string>()
  readonly #batches = new Map<string, string>()
  /** The messages that a member has requested. */
  readonly #fetched = new Set<string>()
  readonly #names: readonly string[]

  /** @param names  of the members, by rank */
  constructor(names: readonly string[]) {
    this.#names = names
  }

  dissect(packet: Uint8Array): Dissected {
    if (kindOf(packet, 0) === CONTROL) return this.#ofFrame(this.#frames.read(packet, 0) ?? {})
    if (packet.length <= MESSAGE_AT) return { type: 'status', label: 'status' }
    const text = Buffer.from(packet.subarray(MESSAGE_AT, MESSAGE_AT + readU32(packet, MESSAGE_AT - 4))).toString()
    this.#blocks.set(signedViewTagOf(packet, 0), text)
    if (this.#fetched.has(text)) return { type: 'repair', label: `repair ${text}`, messages: [text] }
    return { type: 'data', label: text, messages: [text] }
  }

  #ofFrame({ proposal, vote, change, decision, accusation, claim, sync, fetch }: ByzantineFrame): Dissected {
    const voting = (label: string): Dissected => ({ type: 'vote', label: label.trim() })
    if (proposal)
      return { ...voting(`propose ${this.#nameOf(proposal.batch)}`), step: this.#ofVote(proposal.vote).step }
    if (vote) return this.#ofVote(vote)
    if (change) return voting('round change')
    if (decision) return voting(`decided ${this.#nameOf(decision.batch)}`)
    if (accusation) return { ...voting('proof'), gist: 'proof' }
    if (sync) return { type: 'transfer', label: 'what was decided?' }
    if (fetch) {
      const text = this.#blocks.get(tagOf(fetch.digest, 0)) ?? ''
      this.#fetched.add(text)
      return { type: 'nack', label: `NACK ${text}`.trim() }
    }
    return { type: 'status', label: claim ? 'claim' : 'status' }
  }

  #ofVote({ signer, height, round, isCommit, digest }: SignedVote): Dissected {
    const vote = `${isCommit ? 'commit' : 'prepare'} ${this.#batches.get(digest) ?? ''}`.trim()
    const step = {
      round: `place ${height}, round ${round}`,
      phase: `has signed “${vote}”`,
      vote,
      voter: this.#names[signer],
    }
    return { type: 'vote', label: vote, step: { protocol: 'vote', ...step } }
  }

  #nameOf(batch: ClaimBatch): string {
    const name = batch.claims.map(({ digest }) => this.#blocks.get(tagOf(digest, 0)) ?? '').join(' ')
    this.#batches.set(batchDigest(batch), name)
    return name
  }
}
