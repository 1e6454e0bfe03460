// `npm run drill -- --help` lists the flags. Vite loads the TypeScript, whose imports name `.js` files.
import { join } from 'node:path'
import { runnerImport } from 'vite'

const { module } = await runnerImport(join(import.meta.dirname, 'campaign.ts'), { logLevel: 'error' })
await module.command.parseAsync()
