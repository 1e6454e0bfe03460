import type { JoinOptions } from 'tutti'

/** One way to deploy tutti, with the options that the manual gives for it. */
export interface Form {
  readonly title: string
  /** The processes of the application. */
  readonly apps: string
  /** The processes that run `tutti serve`. */
  readonly dedicated?: string
  /** Its processes share one host, unless a test needs several. */
  readonly isOneHost?: boolean
  optionsOf(name: string): JoinOptions
}

const log = { dir: 'log' }
const PRODUCTION = { servers: 3, log, confirm: 'majority', failureTimeoutMs: 3_000 } as const
const KEYS = { a: 'a', b: 'b', c: 'c', d: 'd' }

export const FORMS = {
  default: { title: 'Default', apps: 'abc', isOneHost: true, optionsOf: () => ({}) },
  servers: { title: '`servers`', apps: 'abc', optionsOf: () => ({ servers: 3 }) },
  logs: { title: 'Logs', apps: 'abc', optionsOf: () => PRODUCTION },
  serve: {
    title: '`tutti serve`',
    apps: 'abc',
    dedicated: 'ABC',
    optionsOf: name => ('ABC'.includes(name) ? { ...PRODUCTION, witness: true } : { voter: false }),
  },
  byzantine: { title: 'Byzantine', apps: 'abcd', optionsOf: key => ({ byzantine: { key, members: KEYS }, log }) },
} satisfies Record<string, Form>

export type FormName = keyof typeof FORMS
