const tests = ['test/services/streams.test.ts']
const mutant = (name, file, find, replace) => ({
  name: `streams: ${name}`,
  file: `src/services/streams/${file}.ts`,
  find,
  replace,
  tests,
})

const ofFiles = (name, file, find, replace, test = 'file-store') => ({
  name: `streams: ${name}`,
  file: `src/cli/files/${file}.ts`,
  find,
  replace,
  tests: [`test/cli/${test}.test.ts`],
})

/** Edits that break streams; see mutants.mjs. */
export const streamMutants = [
  mutant('a reader accepts a gap', 'read-stream', 'offset !== this.#arrivedBytes', 'offset < this.#arrivedBytes'),
  mutant(
    'a reader ends without its tail',
    'read-stream',
    'length !== this.#arrivedBytes',
    'length < this.#arrivedBytes',
  ),
  mutant('a reader is done before its work', 'read-stream', 'this.#unsettled + ', ''),
  mutant('a reader is done before its listener', 'read-stream', ' + this.#listening.size', ''),
  mutant('a reader waits for a sender that is gone', 'service', 'this.#inbound.keep(stayed)', ''),
  mutant('a writer waits for a receiver that is gone', 'outbound', 'stream.keep(stayed)', 'void stream'),
  mutant('a writer finishes although a receiver has failed', 'write-stream', 'if (failure !== null) throw failure', ''),
  mutant('a receiver that leaves halfway does not count', 'receivers', 'bytesRead > 0 || !isStored', '!isStored'),
  mutant('the only receiver may leave unnoticed', 'receivers', 'bytesRead > 0 || !isStored', 'bytesRead > 0'),
  mutant('a writer ignores the window', 'write-stream', 'this.#sentBytes + chunk.length - windowBytes', '0'),
  mutant('a writer finishes before its readers', 'write-stream', 'await this.#untilRead(ALL)', ''),
  mutant('a writer aborts in silence', 'write-stream', 'if (!this.writableFinished)', 'if (this.writableEnded)'),
  mutant('a failed stream begins in the next life', 'outbound', 'this.#open.get(id)?.closed.abort()', ''),
  mutant('a joiner discards a stream before it can listen', 'inbound', 'if (this.#early === null)', 'if (stream)'),
  ofFiles('a name may be a path', 'file-name', "name.includes('/') || ", ''),
  ofFiles('a wrong checksum passes', 'file-store', ' || sha256 !== (meta.sha256 ?? sha256)', ''),
  ofFiles('a file that appears is replaced', 'file-store', 'link(part, path).catch', 'rename(part, path).catch'),
  ofFiles('a file that has timed out is named', 'file-store', 'expired.throwIfAborted()', ''),
  ofFiles('a slow disk counts as hung', 'disk-watchdog', 'this.#silentMs = 0', ''),
  ofFiles('a program gets an empty file', 'offer', '!answersOffers(member) || ', '', 'file-offer'),
  ofFiles('another file of the same size counts', 'file-store', 'own.sha256 !== sha256', 'own.size !== size'),
  ofFiles('any file that appears counts', 'file-store', 'if (!isNew) await this.#compare(arrival, path, digest)', ''),
  ofFiles(
    'enough receivers hide one that lacks a file',
    'receipts',
    ' || all.some(receiver => receiver.lacks(file))',
    '',
    'file-receipts',
  ),
  ofFiles(
    'a restarted receiver has the files of its name',
    'receipts',
    ' && this.incarnations.has(answer.member.incarnation)',
    '',
    'file-receipts',
  ),
  ofFiles(
    'a repeated file counts twice',
    'file-count',
    'this.#stored.add(id)',
    'this.#stored.add(id + this.#stored.size)',
    'file-count',
  ),
]
