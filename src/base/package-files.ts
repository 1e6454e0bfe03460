import { createRequire } from 'node:module'
import { dirname, join } from 'node:path'

/**
 * The path of a file in the package's dist/. Bundling moves code between files, so no module can go by its own path.
 */
export function distFile(path: string): string {
  return join(dirname(createRequire(import.meta.url).resolve('tutti/package.json')), 'dist', path)
}
