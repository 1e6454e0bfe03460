// A directory of keys has NAME.pub for each member. NAME.key belongs on that member's host alone.
import { generateKeyPairSync } from 'node:crypto'
import { closeSync, existsSync, mkdirSync, openSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { TuttiError } from 'tutti'

const PUBLIC = '.pub'
/** macOS puts `._NAME` beside a file in archives and on shares, and Emacs `.#NAME` while it edits one. */
const COMPANION = /^\.[_#]/

export const keyPaths = (dir: string, name: string): [privateKey: string, publicKey: string] => [
  join(dir, `${name}.key`),
  join(dir, name + PUBLIC),
]

/** Creates a pair for each name, or none if one exists already or cannot be written. Returns the paths. */
export function writeKeyPairs(dir: string, names: readonly string[]): string[] {
  for (const [i, name] of names.entries()) {
    if (!/^[^/\\\p{Cc}]+$/u.test(name)) throw wrong(`${JSON.stringify(name)} cannot be the name of a file`)
    if (COMPANION.test(name))
      throw wrong(`a name cannot begin with ${name.slice(0, 2)}, because such files are ignored`)
    if (names.indexOf(name) < i) throw wrong(`the name ${name} is given twice`)
  }
  const paths = names.flatMap(name => keyPaths(dir, name))
  const existing = paths.find(path => existsSync(path))
  if (existing !== undefined) throw wrong(`${existing} exists already, and a key is never overwritten`)
  mkdirSync(dir, { recursive: true })
  const created: string[] = []
  const create = (path: string, text: string, mode?: number): void => {
    const fd = openSync(path, 'wx', mode)
    created.push(path)
    try {
      writeFileSync(fd, text)
    } finally {
      closeSync(fd)
    }
  }
  try {
    for (const name of names) {
      const { privateKey, publicKey } = generateKeyPairSync('ec', {
        namedCurve: 'P-256',
        privateKeyEncoding: { type: 'pkcs8', format: 'pem' },
        publicKeyEncoding: { type: 'spki', format: 'pem' },
      })
      const [privatePath, publicPath] = keyPaths(dir, name)
      create(privatePath, privateKey, 0o600)
      create(publicPath, publicKey)
    }
  } catch (error) {
    // A key that is cut short would keep the next attempt from writing a whole one.
    for (const path of created) rmSync(path)
    throw error
  }
  return paths
}

/** @param flag  the flag that named the path, for the error message */
export const readBytes = (flag: string, path: string): Buffer => reading(flag, () => readFileSync(path))

/** Reads the public keys in a directory, and returns them by member name. */
export function readPublicKeys(flag: string, dir: string): Record<string, Buffer> {
  const files = reading(flag, () => readdirSync(dir)).filter(file => file.endsWith(PUBLIC) && !COMPANION.test(file))
  return Object.fromEntries(files.map(file => [file.slice(0, -PUBLIC.length), readBytes(flag, join(dir, file))]))
}

function reading<T>(flag: string, read: () => T): T {
  try {
    return read()
  } catch (error) {
    throw wrong(`${flag}: ${(error as Error).message}`)
  }
}

const wrong = (message: string): TuttiError => new TuttiError('ERR_TUTTI_OPTION', message)
