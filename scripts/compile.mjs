// Compiles the TypeScript sources to JavaScript twice: dist/ is the bundle that the package ships, and build/ has a
// module for each source file, so that tests and benchmark scripts can import what the package does not export.
import { chmodSync, cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { build, transform } from 'esbuild'
import { enclose } from './enclose.mjs'
import { commands, entryPoints, manifest, sourceOfImport } from './entry-points.mjs'

/** Files that are loaded by their path: in a process or thread of their own, or by another release's simulator. */
const LOADED_BY_PATH = [
  'src/sim/release.ts',
  'src/cli/demo/web/simulator-worker.ts',
  'bench/ceiling/member.ts',
  'bench/feed/process.ts',
  'bench/harness/byzantine-member.ts',
  'bench/harness/echo-process.ts',
  'bench/harness/failover-member.ts',
  'bench/harness/latency-member.ts',
  'bench/harness/member.ts',
  'bench/harness/transaction-member.ts',
  'bench/links/real/tcp-process.ts',
  'bench/links/real/tutti-process.ts',
  'bench/scale/worker.ts',
  'bench/wire/host.ts',
]

/** The web pages. `shared` names the modules beside a page's folder that run in the browser as well as in Node.js. */
const PAGES = [
  { name: 'draw', folder: 'src/cli/draw', shared: ['drawing'] },
  {
    name: 'demo',
    folder: 'src/cli/demo/web',
    shared: ['axis', 'figures', 'labels', 'legend', 'shapes', 'sheet', 'words'],
  },
]

const COMMON = {
  absWorkingDir: join(import.meta.dirname, '..'),
  format: 'esm',
  platform: 'node',
  target: 'node26',
  logLevel: 'warning',
}
const OWN_IMPORT = /^tutti(\/|$)/
const isTypeScript = path => path.endsWith('.ts') && !path.endsWith('.d.ts')
const filesIn = folder => readdirSync(folder, { recursive: true }).map(name => join(folder, name))

export async function compile() {
  for (const folder of ['build/src', 'build/bench', 'build/campaigns']) rmSync(folder, { recursive: true, force: true })
  await Promise.all([
    bundle(),
    compileModules(['src', 'bench', 'campaigns'].flatMap(filesIn).filter(isTypeScript)),
    compilePages(),
  ])
  cpSync('src/wire/generated', 'build/src/wire/generated', { recursive: true })
}

/**
 * Code that several entry points use goes into shared chunks, so that each class exists once in a process. esbuild
 * orders the chunks with bare imports. `sideEffects` in package.json lists them, or a user's bundler would warn of each.
 */
export async function bundle() {
  const ownImports = resolver(OWN_IMPORT, ({ path }) => {
    const source = sourceOfImport(path)
    return isTypeScript(source) ? { path: source } : { path, external: true }
  })
  rmSync('dist/chunks', { recursive: true, force: true })
  await build({
    ...COMMON,
    entryPoints: [...entryPoints.filter(isTypeScript), ...commands, ...LOADED_BY_PATH],
    outbase: '.',
    outdir: 'dist',
    chunkNames: 'chunks/[name]-[hash]',
    bundle: true,
    splitting: true,
    packages: 'external',
    inject: ['scripts/real-timers.mjs'],
    sourcemap: true,
    // Stack traces need only the positions. With the sources, the package would be half as large again.
    sourcesContent: false,
    plugins: [ownImports, compactGenerated],
  })
  for (const path of filesIn('dist/chunks'))
    if (path.endsWith('.js')) writeFileSync(path, enclose(readFileSync(path, 'utf8')))
  for (const path of Object.values(manifest.bin)) chmodSync(path, 0o755)
}

/** In build/, an import of `tutti` leads to the module there and not to the bundle. */
export async function compileModules(sources) {
  const ownImports = resolver(OWN_IMPORT, ({ path, importer }) => {
    const source = sourceOfImport(path)
    if (!isTypeScript(source)) return { path, external: true }
    return {
      path: `./${relative(dirname(importer), source).replaceAll(sep, '/').replace(/ts$/, 'js')}`,
      external: true,
    }
  })
  await build({
    ...COMMON,
    entryPoints: sources,
    outbase: '.',
    outdir: 'build',
    bundle: true,
    external: ['*'],
    plugins: [ownImports],
  })
}

async function compilePages() {
  rmSync('dist/pages', { recursive: true, force: true })
  for (const { name, folder, shared } of PAGES) {
    cpSync(`${folder}/page`, `dist/pages/${name}`, { recursive: true })
    await build({ ...COMMON, entryPoints: shared.map(each => `${folder}/${each}.ts`), outdir: `dist/pages/${name}` })
  }
}

const resolver = (filter, resolve) => ({ name: 'imports', setup: build => build.onResolve({ filter }, resolve) })

/** The generated code repeats the schemas in comments, which every import would have to read. */
const compactGenerated = {
  name: 'compact',
  setup: build =>
    build.onLoad({ filter: /generated[\\/]\w+\.js$/ }, async ({ path }) => {
      const { code } = await transform(readFileSync(path), { minifyWhitespace: true, minifySyntax: true })
      return { contents: code }
    }),
}
