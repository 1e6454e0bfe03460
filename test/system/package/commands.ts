import { randomBytes } from 'node:crypto'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { expectShown } from '../../repo/docs/outputs.js'
import { casesInCi } from '../../tier.js'
import { allowWarnings } from '../../warnings/warnings.js'
import type { UserShell } from './user-shell.js'

/** Short sessions in which each command does its job, by the names of the commands that they show. */
export const SESSIONS: Record<string, (shell: UserShell) => Promise<void>> = {
  demo: async shell => {
    for (const name of casesInCi(['vote', 'commit', 'byzantine'], [2]))
      expect(await shell.json(`demo ${name}`)).toMatchObject({ held: true })
    await shell.run('demo --svg picture.svg')
    expect(readFileSync(join(shell.folder, 'picture.svg'), 'utf8')).toContain('--paper:')
  },

  draw: async shell => {
    expect(await shell.start('draw sketch').prints(/open at .*/)).toContain('http://127.0.0.1:')
  },

  'chat pipe': async shell => {
    const pipe = shell.start('pipe lobby')
    await pipe.prints(/"event":"view"/)
    await shell.run('chat lobby --name ann --interface 127.0.0.1', 'hello\n')
    expect(await pipe.prints(/"event":"message".*\n/)).toMatch(/"from":"ann".*hello/)
  },

  'pub sub request': async shell => {
    const worker = shell.start('node_modules/tutti/examples/requests/worker.mjs anna', 'node')
    await worker.prints(/is ready/)
    await shell.run('pub shop news.today open --retain')
    expect(await shell.run('sub shop news.* --count 1')).toContain('news.today "open"')
    expect(await shell.run('request shop price.pear 2')).toContain('{"cents":60,"worker":"anna"}')
  },

  'send receive': async shell => {
    const image = randomBytes(10_000_000)
    writeFileSync(join(shell.folder, 'image.iso'), image)
    const names = ['kiosk-1', 'kiosk-2']
    const [sent] = await Promise.all([
      shell.run('send images image.iso --receivers 2'),
      ...names.map(name => shell.run(`receive images ./${name} --name ${name} --count 1`)),
    ])
    for (const name of names) expect(readFileSync(join(shell.folder, name, 'image.iso')).equals(image)).toBe(true)
    const [summary, ...receivers] = sent.trimEnd().split('\n')
    expectShown('docs/guides/streams.md', 'send', [summary, ...receivers.sort()].join('\n'))
  },

  'witness top state backup restore log remove': async shell => {
    allowWarnings('ERR_TUTTI_REMOVED')
    await shell.start('pipe shop --name ann --log ann').prints(/"event":"view"/)
    await shell.start('witness shop --name ben --log ben').prints(/view \d+: ann, ben/)
    expect(await shell.run('top shop --json')).toMatch(/"ann".*"ben"/)
    expect(await shell.json('state shop')).toHaveProperty('states')
    expect(await shell.json('backup shop shop.backup')).toMatchObject({ group: 'shop' })
    await shell.run('restore shop.backup restored')
    expect(await shell.run('log restored')).toMatch(/view/i)
    expect(await shell.json('remove shop ben')).toMatchObject({ removed: 'ben' })
  },

  serve: async shell => {
    await shell.start('serve depot --name ann --servers 1').prints(/view \d+: ann/)
    expect(await shell.json('state depot')).toHaveProperty('states')
  },

  reform: async shell => {
    const [ann, ...others] = ['ann', 'ben', 'cem'].map(name => shell.start(`pipe trio --name ${name} --expect 3`))
    await ann.prints(/("voter":true.*){3}/)
    // The survivor would continue by itself if it could tell that the others are dead.
    for (const { child } of others) child.kill('SIGSTOP')
    await ann.prints(/no-quorum/)
    expect(await shell.json('reform trio --yes')).toMatchObject({ founder: 'ann' })
  },

  'key reconfigure': async shell => {
    allowWarnings('ERR_TUTTI_REMOVED')
    const names = ['a', 'b', 'c', 'd']
    await shell.run(`key --dir keys ${names.join(' ')}`)
    const members = names.map(name => shell.start(`pipe ledger --name ${name} --key keys/${name}.key --members keys`))
    for (const member of members) await member.prints(/"event":"view"/)
    await shell.run('key --dir keys e')
    rmSync(join(shell.folder, 'keys/d.pub'))
    const keys = names.map(name => `--key keys/${name}.key`).join(' ')
    expect(await shell.json(`reconfigure ledger --members keys ${keys}`)).toEqual({ members: ['a', 'b', 'c', 'e'] })
  },

  probe: async shell => {
    expect(await shell.run('probe --interface 127.0.0.1')).toContain('127.0.0.1')
  },

  bench: async shell => {
    expect(await shell.json('bench w1 --members 2 --sizes 100 --seconds 0.2 --repetitions 1')).toHaveProperty(
      'results.0',
    )
  },

  sim: async shell => {
    await shell.run('sim --seed 1 --members 3 --seconds 10 --messages 10 --trace run.txt')
    expect(readFileSync(join(shell.folder, 'run.txt'), 'utf8')).toContain('message')
  },
}
