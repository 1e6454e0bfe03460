import type { TuttiError } from 'tutti'
import { parseCommand } from './codec.js'
import type { EventOutput } from './event-output.js'
import { badCommand } from './fields.js'
import type { InputLine } from './line-splitter.js'
import { HELD_BYTES_MAX, HELD_COMMANDS_MAX, type PipeSession } from './session.js'

const TOO_EARLY =
  'this process is not a member yet: send `reform` to one that is, or stop it and run `tutti log DIR --reform`'

/** Holds the input that arrives before this member has its session. */
export class EarlyInput {
  #lines: InputLine[] = []
  #chars = 0
  /** Whether one of the lines is a `leave` command. */
  isLeaving = false

  add(lines: readonly InputLine[], output: EventOutput): void {
    for (const line of lines) {
      const op = 'text' in line ? parseCommand(line.text).op : undefined
      if (op === 'reform') output.failure(badCommand(TOO_EARLY))
      else this.#lines.push(line)
      if ('text' in line) this.#chars += line.text.length
      this.isLeaving ||= op === 'leave'
    }
  }

  /** Whether the caller should stop reading until there is a session. */
  get isFull(): boolean {
    return this.#lines.length >= HELD_COMMANDS_MAX || this.#chars >= HELD_BYTES_MAX
  }

  handTo(session: PipeSession): void {
    for (const line of this.#lines.splice(0)) session.read(line)
  }

  /** Writes an error for each message, because this member never had a session. */
  refuse(output: EventOutput, reason: TuttiError): void {
    for (const line of this.#lines.splice(0)) {
      const command = 'text' in line ? parseCommand(line.text) : null
      if (command?.op === 'send' || command?.op === 'tell' || command?.op === 'extension')
        output.failure(reason, command.id)
    }
  }
}
