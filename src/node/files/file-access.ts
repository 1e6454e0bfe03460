import { constants } from 'node:fs'
import { chmod, lchown, lstat, readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { isGone } from '../../log/disk.js'

export const PRIVATE_DIRECTORY = 0o700
/** Segments, checkpoints and their drafts or rotated copies, removed messages, and the folders of earlier logs. */
const HAS_DATA = /^(\d{16}\.|removed[-.]|damaged-|aside-|restoring$)/

/**
 * Who may use the files in a log's directory. If the directory is open to all users, as a volume usually is, only their
 * owner may. If it is closed to others, the umask applies, so that a backup job in the directory's group can read them.
 * The directory itself never changes, because it may have the files of other programs.
 */
export class FileAccess {
  readonly fileMode: number
  readonly folderMode: number
  readonly #isOpenToAll: boolean
  readonly #owner: { readonly uid: number; readonly gid: number }

  /** @param directory  its status */
  constructor({ mode, uid, gid }: { readonly mode: number; readonly uid: number; readonly gid: number }) {
    this.#isOpenToAll = (mode & constants.S_IXOTH) !== 0
    this.fileMode = this.#isOpenToAll ? 0o600 : 0o666
    this.folderMode = this.#isOpenToAll ? PRIVATE_DIRECTORY : 0o777
    this.#owner = { uid, gid }
  }

  /** Closes the files that an earlier release has left open to all. A link leads to a place that the operator chose. */
  async protect(directory: string): Promise<void> {
    if (!this.#isOpenToAll) return
    for (const name of (await readdir(directory)).filter(name => HAS_DATA.test(name))) {
      const path = join(directory, name)
      await ifPermitted(async () => {
        const stats = await lstat(path)
        if (!stats.isSymbolicLink() && stats.mode & 0o077) await chmod(path, stats.mode & 0o700)
      })
    }
  }

  /** A new file of root goes to the directory's owner. Otherwise one command with sudo could lock the server out. */
  async handOver(path: string): Promise<void> {
    const { uid, gid } = this.#owner
    if (uid !== 0 && process.geteuid?.() === 0) await ifPermitted(() => lchown(path, uid, gid))
  }
}

/** Only its owner can change a file, and some file systems have neither owners nor modes. */
async function ifPermitted(change: () => Promise<void>): Promise<void> {
  try {
    await change()
  } catch (error) {
    if (!isGone(error) && !['EPERM', 'ENOTSUP'].includes((error as NodeJS.ErrnoException).code!)) throw error
  }
}
