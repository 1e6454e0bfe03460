import { ControlReader } from '../../../src/wire/control-codec.js'
import { CONTROL, kindOf } from '../../../src/wire/header.js'

/** Withholds from a member the control frames that `matches` accepts. Returns the list of those frames. */
export function withhold(sim, { self }, matches) {
  const reader = new ControlReader()
  const withheld = []
  let frame = null
  sim.tap({
    onSent(_, bytes) {
      frame = kindOf(bytes, 0) === CONTROL ? reader.read(bytes, 0, { address: '', port: 0 }) : null
    },
    withholds: to => to === self.name && frame && matches(frame, withheld.length) && withheld.push(frame) > 0,
    onMissed() {},
    onMisdirected() {},
    onCarried() {},
  })
  return withheld
}
