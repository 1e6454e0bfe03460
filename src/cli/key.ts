import { randomBytes } from 'node:crypto'
import { fchmodSync, fstatSync } from 'node:fs'
import { Command, Option } from 'commander'
import { type FaultProof, TuttiError, verifyProof } from 'tutti'
import { decoded } from '../base/input/text.js'
import { FAILED } from './exit.js'
import { readBytes, readPublicKeys, writeKeyPairs } from './key-files.js'
import { printable } from './terminal.js'

interface KeyFlags {
  readonly dir: string
  readonly secret?: boolean
  readonly verify?: string
}

export function keyCommand(): Command {
  return new Command('key')
    .description('create a secret, or key pairs for a Byzantine group, or verify a proof')
    .argument('[names...]', 'members, each of which gets NAME.key and NAME.pub')
    .addOption(new Option('--secret', 'print a new secret for an encrypted group').conflicts(['dir', 'verify']))
    .option('--dir <dir>', 'directory of the keys', '.')
    .option('--verify <file>', 'check the proof of a faulty event with the public keys')
    .addHelpText(
      'after',
      `
Examples:
  tutti key --secret > secret                a private file for --secret-file
  tutti key alice --dir keys                 keys/alice.key and keys/alice.pub
  tutti key --verify proof.json --dir keys

Every member needs all .pub files. A .key file stays on its member's host.`,
    )
    .action((names: string[], { dir, verify, secret }: KeyFlags) => {
      if (secret && names.length > 0)
        throw new TuttiError('ERR_TUTTI_OPTION', '--secret takes no name: redirect its output to a file')
      if (secret) return printSecret()
      if ((verify === undefined) === (names.length === 0))
        throw new TuttiError('ERR_TUTTI_OPTION', 'pass either the names of members or --verify, or --secret')
      const lines = verify === undefined ? writeKeyPairs(dir, names) : judge(readProof(verify), dir)
      process.stdout.write(`${lines.map(line => printable(line)).join('\n')}\n`)
    })
}

function printSecret(): void {
  // The modes of Windows say nothing about who can read a file.
  if (process.platform !== 'win32') makePrivate(process.stdout.fd)
  process.stdout.write(`${randomBytes(32).toString('base64url')}\n`)
}

/**
 * The shell creates the file of a redirection, and usually lets all users read it. A file that is closed to them stays
 * as it is, because a service may read it through its group.
 */
function makePrivate(fd: number): void {
  const stats = fstatSync(fd)
  if (!stats.isFile() || (stats.mode & 0o007) === 0) return
  try {
    fchmodSync(fd, 0o600)
  } catch (cause) {
    const problem = `other users can read the output file, and its mode cannot be changed (${(cause as NodeJS.ErrnoException).code})`
    throw new TuttiError('ERR_TUTTI_OPTION', `${problem}: redirect the output to a new file of your own`, { cause })
  }
}

/** The file holds a proof, or the whole event. */
function readProof(file: string): FaultProof {
  const text = decoded(readBytes('--verify', file))
  try {
    const json = JSON.parse(text)
    const proof = json.proof ?? json
    if (typeof proof.member !== 'string') throw new TypeError('it names no member')
    return proof
  } catch (cause) {
    throw new TuttiError('ERR_TUTTI_OPTION', `${file} does not contain a proof as JSON`, { cause })
  }
}

function judge(proof: FaultProof, dir: string): string[] {
  const { member, statements } = proof
  const keys = readPublicKeys('--dir', dir)
  if (!Object.hasOwn(keys, member)) throw new TuttiError('ERR_TUTTI_OPTION', `${dir} has no public key of ${member}`)
  if (verifyProof(proof, keys[member]))
    return [
      `valid: ${member} has signed two statements that contradict each other`,
      ...statements.map(({ text }) => text),
    ]
  process.exitCode = FAILED
  return [`invalid: this proves nothing against ${member}`]
}
