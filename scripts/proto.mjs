// Generates src/wire/generated/ from proto/*.proto: static protobuf.js code and its types. Not committed.
import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'

const SCHEMAS = ['control', 'log', 'byzantine', 'calls'].map(name => `proto/${name}.proto`)
const OUTPUT = 'src/wire/generated/control'

const modifiedMs = path => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? 0
const generatedMs = Math.min(modifiedMs(`${OUTPUT}.js`), modifiedMs(`${OUTPUT}.d.ts`))
if ([...SCHEMAS, 'package.json', import.meta.filename].every(path => modifiedMs(path) < generatedMs)) process.exit()

const pbjs = createRequire(import.meta.url).resolve('protobufjs-cli/bin/pbjs')
const { version } = JSON.parse(readFileSync('package.json', 'utf8'))
mkdirSync('src/wire/generated', { recursive: true })
execFileSync(process.execPath, [
  pbjs,
  ...['-t', 'static-module', '-w', 'es6', '-d'],
  ...['--no-verify', '--no-convert', '--no-delimited', '--no-typeurl', '--no-service'],
  // protobuf.js shares a root by name within a process, where another release of tutti would replace these classes.
  ...['-r', `tutti-${version}`],
  ...['-o', `${OUTPUT}.js`, ...SCHEMAS],
])
