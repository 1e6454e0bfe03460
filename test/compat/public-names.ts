import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { type Declaration, getCombinedModifierFlags } from 'typescript/ast'
import { API, ModifierFlags, ModuleKind, type NodeHandle, SymbolFlags, type Type } from 'typescript/sync'

/** Names by the place where users meet them: `tutti/map: import`, `tutti: Group`, `command line: tutti bench`. */
export type Names = Record<string, string[]>

/** Types whose members may change between releases. */
const UNSTABLE = new Set(['Stats', 'ReportedCounter'])

/** The exports, members of types, commands and flags of the built package in `root`. */
export async function publicNames(root: string): Promise<Names> {
  const manifest = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'))
  const entries = new Map<string, string>()
  for (const [path, { types }] of Object.entries<{ types?: string }>(manifest.exports)) {
    if (types !== undefined) entries.set(`tutti${path.slice(1)}`, join(root, types))
  }
  return {
    ...(await exportedNames(root, [...entries.keys()])),
    ...declaredNames(root, entries),
    ...(await commandNames(root, manifest.bin.tutti)),
  }
}

async function node(cwd: string, ...args: string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, args, { cwd })).stdout
}

/** In a process of its own, where Node.js resolves the entry points instead of the test runner. */
async function exportedNames(root: string, entries: readonly string[]): Promise<Names> {
  const program = `(async () => {
    const names = {}
    for (const entry of process.argv.slice(1)) {
      names[entry + ': require'] = Object.keys(require(entry)).filter(name => name !== '__esModule')
      names[entry + ': import'] = Object.keys(await import(entry))
    }
    console.log(JSON.stringify(names))
  })()`
  return JSON.parse(await node(root, '--eval', program, ...entries))
}

/** @param entries  the declaration file of each entry point */
function declaredNames(root: string, entries: ReadonlyMap<string, string>): Names {
  using api = new API({ cwd: root })
  const program = api.createProgram([...entries.values()], {
    module: ModuleKind.NodeNext,
    strict: true,
    types: ['node'],
  })
  const { checker } = program.getProject()
  const isPublic = (handle: NodeHandle<Declaration>) => {
    const declaration = handle.resolve()!
    return (
      declaration.getSourceFile().fileName.startsWith(join(root, 'dist')) &&
      !(getCombinedModifierFlags(declaration) & ModifierFlags.NonPublicAccessibilityModifier)
    )
  }
  const membersOf = (type: Type) =>
    checker
      .getPropertiesOfType(type)
      .filter(({ declarations }) => declarations.some(isPublic))
      .map(({ name }) => name.replace(/^__@(\w+)@\d+$/, 'Symbol.$1'))
      .filter(name => !/^[#_]/.test(name))

  const names: Names = {}
  for (const [entry, file] of entries) {
    const exported = checker.getExportsOfModule(checker.getSymbolOfSourceFile(file)!)
    names[`${entry}: declarations`] = exported.map(({ name }) => name)
    for (const alias of exported) {
      const symbol = alias.flags & SymbolFlags.Alias ? checker.getAliasedSymbol(alias) : alias
      if (!(symbol.flags & SymbolFlags.Type) || UNSTABLE.has(alias.name)) continue
      const type = checker.getDeclaredTypeOfSymbol(symbol)
      const variants = type.isUnionType() ? type.getTypes() : []
      const literals = variants.flatMap(each => (each.isStringLiteralType() ? each.value : []))
      const statics = symbol.flags & SymbolFlags.Class ? membersOf(checker.getTypeOfSymbol(symbol)) : []
      names[`${entry}: ${alias.name}`] = [...membersOf(type), ...literals, ...statics.map(name => `static ${name}`)]
    }
  }
  return names
}

async function commandNames(root: string, bin: string): Promise<Names> {
  const flagsIn = (help: string) => help.match(/(?<=^ {2})(-\w, )?--[\w-]+/gm)?.flatMap(each => each.split(', ')) ?? []
  const help = await node(root, bin, '--help')
  const [section] = help.split('\nExamples:\n')
  const commands = section.match(/(?<=^ {2})[a-z]+/gm) ?? []
  const names: Names = { 'command line: tutti': [...commands, ...flagsIn(help)] }
  for (const command of commands) {
    if (command !== 'help') names[`command line: tutti ${command}`] = flagsIn(await node(root, bin, command, '--help'))
  }
  return names
}
