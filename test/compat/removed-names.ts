import type { Names } from './public-names.js'

/**
 * The public names of the previous release that were removed on purpose. A key is an entry point, or a place in the
 * release's list in `names`. Empty this list when you record the next release.
 */
export const REMOVED_NAMES: readonly { readonly because: string; readonly names: Names }[] = [
  {
    because: 'the register of a host is searched by connecting, which takes time and tells no process id',
    names: { 'tutti: HostPort': ['register', 'residents'], 'tutti: Resident': ['pid'] },
  },
]
