import type { Scenario } from './scenario.js'

const NAMES = ['Ana María 🦊', 'مرحبا', 'e\u0301', '\u00e9', 'x'.repeat(255), '__proto__', 'constructor', '0']

export const names: Scenario[] = [
  {
    name: 'names may have any printable characters, and up to 255 bytes',
    seconds: 4,
    inFull: false,
    async play(lab) {
      const [host] = lab.lan(1).hosts
      const members = NAMES.map(name => lab.member(host, name, [], { group: 'Grüße 🎉 "quoted" ../..' }))
      await lab.inOneView(members)
      if (new Set(members[0].names).size !== NAMES.length) throw new Error(`names are lost: ${members[0].names}`)
      const receiver = members[NAMES.indexOf('__proto__')]
      members[0].command({ op: 'tell', to: receiver.name, data: 'hello' })
      await receiver.eventually('receives a message to it alone', () => receiver.of('told').length === 1)
    },
  },
]
