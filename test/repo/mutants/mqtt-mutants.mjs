const persistence = 'src/integrations/mqtt/persistence.ts'
const tests = ['test/integrations/mqtt-order.test.ts']

export const mqttMutants = [
  {
    name: 'mqtt: accepts a client before its old connection has ended',
    file: persistence,
    find: 'if (!client.closed) await this.#takeovers!.takeOver(client.id)',
    replace: '',
    tests,
  },
  {
    name: 'mqtt: revives the will of a client that has moved during an exclusion',
    file: 'src/integrations/mqtt/takeovers.ts',
    find: 'holder.witnesses.some(({ incarnation }) => this.#isMember(incarnation))',
    replace: 'false',
    tests,
  },
  {
    name: 'mqtt: acknowledges a message that could not be stored',
    file: persistence,
    find: 'if (publication.failure) throw publication.failure',
    replace: '',
    tests,
  },
]
