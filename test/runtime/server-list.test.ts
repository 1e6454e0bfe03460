import { expect, test } from 'vitest'
import { checkOptions } from '../../src/runtime/options.js'

const check = options => checkOptions('orders', { name: 'a', ...options })
const LOG = { dir: 'log' }

test.each([[['c', 'a', 'b']], ['a,b,c'], [' c, b ,a\n'], ['a b c'], ['["a","b","c"]'], ['[a, b, c]']])(
  'servers: %j lists three names',
  servers => {
    expect(check({ servers })).toMatchObject({ servers: 3, roster: ['a', 'b', 'c'], quorumMin: 2, voter: true })
  },
)

test.each([3, '3', ' 3\n'])('servers: %j is a number', servers => {
  expect(check({ servers })).toMatchObject({ servers: 3, roster: undefined })
})

test.each([['10.0.0.1'], ['fd00::1'], ['1', '2'], ['Bücher 1']])('a name may be %j', (...servers) => {
  expect(check({ servers, name: servers[0] })).toMatchObject({ roster: servers, voter: true })
})

test('an unlisted member is a client, and ignores the options of servers', () => {
  expect(check({ servers: 'b,c,d', log: LOG, confirm: 'majority' })).toMatchObject({
    voter: false,
    log: undefined,
    servers: undefined,
    confirm: undefined,
  })
})

test.each([
  [{ servers: ['nats://user:password@a'] }, /^(?!.*password).*no URLs or ports.*peers/],
  [{ servers: 'a:4222,b:4222' }, /no URLs or ports.*peers/],
  [{ servers: ['[::1]:4222'] }, /no URLs or ports/],
  [{ servers: [{ address: 'a', port: 1 }] }, /names of members/],
  [{ servers: [] }, /1 to 64 names, not 0/],
  [{ servers: ',' }, /1 to 64 names, not 0/],
  [{ servers: Array.from({ length: 65 }, (_, i) => `s${i}`) }, /1 to 64 names, not 65/],
  [{ servers: ['a', ''] }, /1 to 255 bytes/],
  [{ servers: ['a', ' b'] }, /no space at its ends/],
  [{ servers: ['a', 'ü'.repeat(128)] }, /1 to 255 bytes/],
  [{ servers: 'a,b,a' }, /twice/],
  [{ servers: '' }, /whole number/],
  [{ servers: '2.5' }, /whole number/],
  [{ servers: 'b,c', witness: true }, /b and c, but this member's name is a/],
  [{ servers: 'b,c', log: LOG, state: { snapshot: () => '', restore() {} } }, /client cannot have `state`/],
])('%j is refused', (options, message) => {
  expect(() => check(options)).toThrow(
    expect.objectContaining({ code: 'ERR_TUTTI_OPTION', message: expect.stringMatching(message) }),
  )
})
