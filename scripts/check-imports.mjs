// Reports imports of files and names that the project does not have, in the code that `npm run typecheck` does not see.
// Biome's noUnresolvedImports cannot do this, because it does not resolve the package's own name.
import { join, relative, sep } from 'node:path'
import { serverFS } from 'typescript/fs'
import { API } from 'typescript/sync'

const ROOT = join(import.meta.dirname, '..')
const FOLDERS = ['test', 'scripts', 'bench', 'examples']
/** The drill's installation makes this file. */
const MADE_LATER = './recorder.mjs'

// Hiding the build makes the result independent of its age. Hiding the dependencies saves most of the time.
const isHidden = path => ['build', 'dist', 'node_modules'].includes(relative(ROOT, path).split(sep)[0])
const { useOS } = serverFS
using api = new API({
  cwd: ROOT,
  fs: {
    fileExists: path => (isHidden(path) ? false : useOS),
    directoryExists: useOS,
    getAccessibleEntries: useOS,
    readFile: useOS,
    realpath: useOS,
    stat: useOS,
    writeFile: useOS,
    removeFile: useOS,
  },
})
const { options, fileNames } = api.parseJsonConfigFileContent(
  {
    extends: './tsconfig.json',
    // With `rootDirs`, an import from build/ finds the source file.
    compilerOptions: { allowJs: true, noLib: true, types: [], rootDirs: ['.', 'build'] },
    include: FOLDERS,
  },
  { configFileName: join(ROOT, 'tsconfig.imports.json') },
)
const program = api.createProgram(fileNames, options)
const { checker } = program.getProject()

function* faultsOf({ moduleSpecifier, importClause, exportClause }) {
  const from = moduleSpecifier?.text ?? ''
  if (!/^(\.|tutti(\/|$))/.test(from) || from === MADE_LATER || (importClause ?? exportClause) === undefined) return
  const module = checker.getSymbolAtLocation(moduleSpecifier)
  if (module === undefined) return yield `${from} does not exist`
  if (from.endsWith('.json')) return
  const elements = (importClause?.namedBindings ?? exportClause)?.elements ?? []
  const names = elements.map(({ name, propertyName = name }) => propertyName.text)
  if (importClause?.name !== undefined) names.push('default')
  for (const name of names)
    if (checker.getMemberInModuleExports(module, name) === undefined) yield `${from} does not export ${name}`
}

for (const file of fileNames) {
  const source = program.getSourceFile(file)
  for (const statement of source.statements)
    for (const fault of faultsOf(statement)) {
      const { line } = source.getLineAndCharacterOfPosition(statement.getStart(source))
      console.error(`${relative(ROOT, file)}:${line + 1}: ${fault}`)
      process.exitCode = 1
    }
}
