import { existsSync, mkdtempDisposableSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'

const CHROMIUM = '/usr/bin/chromium'

export const hasBrowser = existsSync(CHROMIUM)

export async function launchBrowser(executablePath = CHROMIUM): Promise<Browser> {
  // The import takes over a second, which a run that skips these tests need not spend.
  const { chromium } = await import('playwright-core')
  return chromium.launch({ executablePath, args: ['--no-sandbox'] })
}

/** Starts a browser in a network namespace. Playwright controls it through a pipe, which needs no network. */
export async function launchBrowserIn({ launcher }: { readonly launcher: readonly string[] }): Promise<Browser> {
  using folder = mkdtempDisposableSync(join(tmpdir(), 'tutti-browser-'))
  const script = join(folder.path, 'chromium')
  writeFileSync(script, `#!/bin/sh\nexec ${launcher.join(' ')} ${CHROMIUM} "$@"\n`, { mode: 0o755 })
  return await launchBrowser(script)
}
