// Completes the output of tsc, which copies only TypeScript and never removes a file.
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'

for (const name of readdirSync('dist', { recursive: true })) {
  const hasSource = existsSync(name) || existsSync(name.replace(/\.(d\.ts|js)$/, '.ts'))
  if (!hasSource && name !== '.tsbuildinfo') rmSync(`dist/${name}`, { recursive: true, force: true })
}

for (const path of ['src/wire/generated', 'src/cli/draw/page', 'src/cli/demo/web/page'])
  cpSync(path, `dist/${path}`, { recursive: true })
chmodSync('dist/src/cli/main.js', 0o755)

// Without the comments, the package is a sixth smaller. The declarations keep theirs.
for (const name of readdirSync('dist', { recursive: true })) {
  if (!name.endsWith('.js')) continue
  const source = readFileSync(`dist/${name}`, 'utf8')
  const stripped = source.replace(/^[ \t]*(\/\*\*[\s\S]*?\*\/|\/\/.*)\n/gm, '')
  if (stripped !== source) writeFileSync(`dist/${name}`, stripped)
}
