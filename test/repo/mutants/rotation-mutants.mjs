const mutantsOf = file => (name, find, replace) => ({
  name: `rotation: ${name}`,
  file: `src/${file}`,
  find,
  replace,
  tests: ['test/protocol/recovery/rotated-logs.test.ts'],
})

const watch = mutantsOf('log/file-watch.ts')

/** Mistakes in noticing that another program has removed files of the log. */
export const rotationMutants = [
  watch('trusts the size of a file', 'bytes.some(byte => byte !== 0)', 'bytes.length > 0'),
  watch('looks only at the current segment', '[files.at(-1)!, ...other]', '[files.at(-1)!]'),
  mutantsOf('log/disk-log.ts')('keeps writing to a lost file', 'this.#writer.abandonSegment()', 'void 0'),
  mutantsOf('log/rotated-files.ts')('misses a rotated last segment', 'first === last + 1', 'first < 0'),
  mutantsOf('services/log-healer.ts')('relies on logs that are lost too', 'NOTICE_MS = 3_000', 'NOTICE_MS = 0'),
]
