// Generates src/wire/generated/ from proto/*.proto: static protobuf.js code and its types. Not committed.
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { runNode } from './run-node.mjs'

/** The generated modules and their schemas. Only members of a Byzantine group load the second. */
const MODULES = { control: ['control', 'log', 'calls'], byzantine: ['byzantine'] }

const modifiedMs = path => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0

const pbjs = createRequire(import.meta.url).resolve('protobufjs-cli/bin/pbjs')
const { version } = JSON.parse(readFileSync('package.json', 'utf8'))

async function generate([name, parts]) {
  const schemas = parts.map(part => `proto/${part}.proto`)
  const output = `src/wire/generated/${name}`
  const generatedMs = Math.min(modifiedMs(`${output}.js`), modifiedMs(`${output}.d.ts`))
  if ([...schemas, 'package.json', import.meta.filename].every(path => modifiedMs(path) < generatedMs)) return
  await runNode(
    pbjs,
    ...['-t', 'static-module', '-w', 'es6', '-d'],
    ...['--no-create', '--no-verify', '--no-convert', '--no-delimited', '--no-typeurl', '--no-service'],
    // protobuf.js shares a root by name within a process, where another release of tutti would replace these classes.
    ...['-r', `tutti-${version}-${name}`],
    ...['-o', `${output}.js`, ...schemas],
  )
}

mkdirSync('src/wire/generated', { recursive: true })
await Promise.all(Object.entries(MODULES).map(generate))
