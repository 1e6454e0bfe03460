import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import * as ts from 'typescript/ast'
import { API, ModuleKind, type Program, type Symbol as TypeSymbol } from 'typescript/sync'
import { afterAll } from 'vitest'
import packageJson from '../../../package.json' with { type: 'json' }

const root = fileURLToPath(new URL('../../..', import.meta.url))

/** The sources of the entry points, by the name under which programs import them, such as `tutti/map`. */
export const ENTRY_POINTS: ReadonlyMap<string, string> = new Map(
  Object.entries(packageJson.exports).flatMap(([name, entry]) =>
    typeof entry === 'string'
      ? []
      : [[`tutti${name.slice(1)}`, entry.default.replace('./dist/', root).replace(/js$/, 'ts')]],
  ),
)

/** A declaration, with the file that has it. */
type Found = { readonly node: ts.Statement; readonly path: string }

const api = new API({ cwd: root })
afterAll(() => api.close())

const files = new Map<string, ts.SourceFile>()

function parse(path: string): ts.SourceFile {
  return files.getOrInsertComputed(path, () => api.createSourceFileFromFile(path).sourceFile)
}

/** The names that an entry point exports. */
export function exportsOf(path: string): string[] {
  return parse(path).statements.flatMap(node => {
    if (ts.isExportDeclaration(node) && node.exportClause && ts.isNamedExports(node.exportClause))
      return node.exportClause.elements.map(({ name }) => name.text)
    return isExported(node) ? namesOf(node) : []
  })
}

/** The public members of a class or an interface that a file declares, exports or imports; none for other names. */
export function membersOf(path: string, name: string): string[] {
  const found = find(path, name)
  if (found === undefined || !(ts.isClassDeclaration(found.node) || ts.isInterfaceDeclaration(found.node))) return []
  const { members, heritageClauses = [] } = found.node
  const bases = heritageClauses.flatMap(({ types }) =>
    types.map(type => (ts.isTypeReferenceNode(type) ? type.typeName : type.expression)),
  )
  const own = (members as ts.NodeArray<ts.ClassElement | ts.TypeElement>).filter(isPublic)
  return [
    ...own.map(ts.getNameOfDeclaration).flatMap(name => (name !== undefined && ts.isIdentifier(name) ? name.text : [])),
    ...bases.flatMap(base => (ts.isIdentifier(base) ? membersOf(found.path, base.text) : [])),
  ]
}

const declarationsOf = (entry: string): string =>
  ENTRY_POINTS.get(entry)!.replace(root, `${root}dist/`).replace(/ts$/, 'd.ts')
let published: Program | undefined

/** By the name of each type of options that an entry point exports: its fields, as users' compilers see them. */
export function optionsOf(entry: string): Map<string, string[]> {
  const settings = { module: ModuleKind.NodeNext, types: [] }
  published ??= api.createProgram([...ENTRY_POINTS.keys()].map(declarationsOf), settings)
  const { checker } = published.getProject()
  const module = checker.getSymbolOfSourceFile(declarationsOf(entry))!
  const types = checker.getExportsOfModule(module).filter(({ name }) => name.endsWith('Options'))
  const fieldsOf = (type: TypeSymbol) => checker.getDeclaredTypeOfSymbol(type).getProperties()
  return new Map(types.map(type => [type.name, fieldsOf(type).map(({ name }) => name)]))
}

/** The declaration of a name in a file, or in the file from which that one has it. */
function find(path: string, name: string): Found | undefined {
  for (const node of parse(path).statements) {
    if (namesOf(node).includes(name)) return { node, path }
    if (!ts.isExportDeclaration(node) && !ts.isImportDeclaration(node)) continue
    const { moduleSpecifier: from } = node
    const names = ts.isExportDeclaration(node) ? node.exportClause : node.importClause?.namedBindings
    if (from === undefined || !ts.isStringLiteral(from) || !from.text.startsWith('.')) continue
    if (names === undefined || !(ts.isNamedExports(names) || ts.isNamedImports(names))) continue
    if (names.elements.some(element => element.name.text === name))
      return find(join(dirname(path), from.text.replace(/js$/, 'ts')), name)
  }
  return undefined
}

function namesOf(node: ts.Statement): string[] {
  if (ts.isVariableStatement(node)) return node.declarationList.declarations.map(({ name }) => name.getText())
  const isNamed =
    ts.isClassDeclaration(node) ||
    ts.isInterfaceDeclaration(node) ||
    ts.isTypeAliasDeclaration(node) ||
    ts.isFunctionDeclaration(node)
  return isNamed && node.name !== undefined ? [node.name.text] : []
}

const has = (node: ts.Node, ...kinds: ts.SyntaxKind[]) =>
  node.getModifiers()?.some(({ kind }) => kinds.includes(kind)) === true

const isExported = (node: ts.Node) => has(node, ts.SyntaxKind.ExportKeyword)

/** A method that overrides one of Node's classes needs no line of its own. */
function isPublic(node: ts.Node): boolean {
  const isInternal = ts.getJSDocTags(node).some(({ tagName }) => tagName.text === 'internal')
  const { PrivateKeyword, ProtectedKeyword, OverrideKeyword } = ts.SyntaxKind
  return !isInternal && !has(node, PrivateKeyword, ProtectedKeyword, OverrideKeyword)
}
