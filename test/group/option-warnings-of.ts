import { setImmediate } from 'node:timers/promises'

/** The texts of the TUTTI_UNKNOWN_OPTION warnings that `action` causes. Each appears only once in a process. */
export async function optionWarningsOf(action: () => unknown): Promise<string[]> {
  const texts: string[] = []
  const note = ({ code, message }: Error & { code?: string }) => {
    if (code === 'TUTTI_UNKNOWN_OPTION') texts.push(message)
  }
  await setImmediate()
  const printers = process.listeners('warning')
  process.removeAllListeners('warning').on('warning', note)
  try {
    await action()
    await setImmediate()
  } finally {
    process.off('warning', note)
    for (const printer of printers) process.on('warning', printer)
  }
  return texts
}
