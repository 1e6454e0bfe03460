import { execFileSync } from 'node:child_process'
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { buildSync } from 'esbuild'
import { forget, removeAtEnd } from '../../../bench/harness/namespaces/teardown.js'
import { buildRelease, PREVIOUS_RELEASE, ROOT } from '../../compat/release.js'

/** A project that has installed the package, with the programs of the drill. Every user may read it. */
export class Installation {
  readonly folder = mkdtempSync(join(tmpdir(), 'tutti-drill-project-'))

  /** @param source  the commit of the previous release, a built checkout, or a tarball */
  constructor(source = ROOT) {
    removeAtEnd(this)
    const path = source === PREVIOUS_RELEASE ? buildRelease() : resolve(source)
    if (!existsSync(path)) throw new Error(`${source} is neither a path nor the previous release, ${PREVIOUS_RELEASE}`)
    writeFileSync(join(this.folder, 'package.json'), '{ "private": true }')
    const tarball = statSync(path).isDirectory() ? this.#pack(path) : path
    this.#run('npm', 'install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', tarball)
    cpSync(join(ROOT, 'test/system/drill/programs'), this.folder, { recursive: true })
    buildSync({
      entryPoints: [join(ROOT, 'build/src/sim/recorder.js')],
      outfile: join(this.folder, 'recorder.mjs'),
      bundle: true,
      format: 'esm',
      platform: 'node',
    })
    this.#run('chmod', '-R', 'a+rX', '.')
  }

  remove(): void {
    forget(this)
    rmSync(this.folder, { recursive: true, force: true })
  }

  /** Packs a copy without scripts, because `prepare` would rebuild a checkout that other tests are using. */
  #pack(checkout: string): string {
    if (!existsSync(join(checkout, 'dist'))) throw new Error(`${checkout} is not built: run npm ci there`)
    const copy = join(this.folder, 'source')
    const manifest = JSON.parse(readFileSync(join(checkout, 'package.json'), 'utf8'))
    for (const file of manifest.files)
      if (existsSync(join(checkout, file))) cpSync(join(checkout, file), join(copy, file), { recursive: true })
    writeFileSync(join(copy, 'package.json'), JSON.stringify({ ...manifest, scripts: {} }))
    return join(this.folder, this.#run('npm', 'pack', '--silent', copy).trim())
  }

  #run(program: string, ...args: string[]): string {
    return execFileSync(program, args, { cwd: this.folder, encoding: 'utf8', stdio: 'pipe' })
  }
}
