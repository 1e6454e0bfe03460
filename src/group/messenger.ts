import type { SendOptions, TellOptions } from '../runtime/send-options.js'
import type { Sent } from '../runtime/send-queue.js'
import type { Reply } from '../services/request.js'
import type { Member } from '../types.js'
import { GroupEmitter } from './emitter.js'
import type { Sender } from './sender.js'

/** The methods that send messages, of a group and of its channels. Messages to a channel reach the others in the channel of the same name. */
export abstract class Messenger extends GroupEmitter {
  protected abstract readonly sender: Sender

  /**
   * Sends without a promise. Returns false if the window is closed and the message was not accepted: wait for 'drain', and offer it again.
   * The caller can change `data` after the call. Throws a TuttiError if the message can never be sent.
   */
  offer(data: Uint8Array | string, options?: SendOptions): boolean {
    return this.sender.offer(data, options)
  }

  /**
   * Sends a message to the group. Resolves when the message is on its way; a safe message, when it is delivered here or its delivery is
   * decided. Waits while the window is closed, so do not change `data` before the promise settles.
   */
  send(data: Uint8Array | string, options?: SendOptions): Promise<Sent> {
    return this.sender.send(data, options)
  }

  /** Sends a message to one member of the view, in the order of the calls. Otherwise like `send`. @param to  its name, or the member */
  tell(to: string | Member, data: Uint8Array | string, options?: TellOptions): Promise<Sent> {
    return this.sender.tell(to, data, options)
  }

  /**
   * Sends a request to one member of the view, and resolves with its reply. The other member gets the event 'request'. Rejects if it has no listener for that,
   * or if one of the two leaves the group first. While 256 requests to a member have no reply, further ones wait.
   */
  ask(to: string | Member, data: Uint8Array | string, options?: TellOptions): Promise<Reply> {
    return this.sender.ask(to, data, options)
  }
}
