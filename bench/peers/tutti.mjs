import { runTutti } from '../../build/bench/harness/throughput.js'
import { version } from '../../build/src/base/version.js'

/** The `message` listener reads `message.data`, as the other programs read the bytes that they receive. */
export class Tutti {
  name
  packages = []
  orders = ['fifo', 'total']
  places = ['loopback', 'namespaces']
  isInstalled = true
  #program

  constructor(program) {
    this.#program = program
    this.name = `tutti, ${program} listener`
  }

  version() {
    return version
  }

  prepare() {}

  run(shape, order, periods, hosts) {
    return runTutti({ ...shape, trains: true }, { order, safe: false, program: this.#program }, periods, hosts)
  }
}
