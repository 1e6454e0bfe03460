import type { SavedDirectory } from '../messages.js'
import type { Directory } from './directory.js'

type Input = (directory: Directory) => void

/**
 * What the directory of a *visitor* lacks: the states that the short reports have left out (report-base.ts). A visitor
 * is a client that receives no messages and knows no state. Most visitors leave without having needed one.
 *
 * A visitor that needs a state asks in total order, and the senior member sends its directory as of that place. The
 * visitor keeps the notices and changes that follow its request, and applies them to that directory.
 */
export class DirectoryGap {
  readonly #sendRequest: () => void
  #hasAsked = false
  /** Undefined until the request is delivered. */
  #inputs: Input[] | undefined

  constructor(sendRequest: () => void) {
    this.#sendRequest = sendRequest
  }

  ask(): void {
    if (this.#hasAsked) return
    this.#hasAsked = true
    this.#sendRequest()
  }

  onAsked(): void {
    this.#inputs = []
  }

  /** A notice or a change was delivered. */
  onInput(input: Input): void {
    this.#inputs?.push(input)
  }

  fill(directory: Directory, saved: SavedDirectory): void {
    directory.restore(saved)
    for (const input of this.#inputs ?? []) input(directory)
  }
}
