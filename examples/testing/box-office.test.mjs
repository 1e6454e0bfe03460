/** Tests the box office on a simulated network, with packet loss and a partition. Run it with: node --test */
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Simulation } from 'tutti/sim'
import { BoxOffice } from './box-office.mjs'

const SEATS = Array.from({ length: 50 }, (_, i) => `seat ${i + 1}`)

for (let seed = 1; seed <= 10; seed++) {
  test(`three counters sell no seat twice, even during a partition (seed ${seed})`, async t => {
    const sim = new Simulation({ seed, loss: 0.05 })
    t.after(() => sim.close())
    const counters = ['a', 'b', 'c']
    const groups = await Promise.all(counters.map(name => sim.join('cinema', { name, servers: 3 })))
    const offices = await sim.until(Promise.all(groups.map(group => BoxOffice.open(group))))

    sim.at(sim.nowMs + 20, () => sim.partition(['a'], ['b', 'c']))
    sim.at(sim.nowMs + 5_000, () => sim.heal())

    const tickets = []
    async function sellAll(office, counter) {
      for (const seat of SEATS) {
        const guest = `guest of ${counter} for ${seat}`
        try {
          if (await office.sell(seat, guest)) tickets.push([seat, guest])
        } catch (error) {
          // The group had excluded this counter. The map shows whether the sale was applied.
          assert.match(error.code, /EXCLUDED|FATE_UNKNOWN/)
          if (office.seats.get(seat) === guest) tickets.push([seat, guest])
        }
      }
    }
    await sim.until(Promise.all(offices.map((office, i) => sellAll(office, counters[i]))))

    assert.equal(tickets.length, SEATS.length)
    for (const { seats } of offices) assert.deepEqual(new Map(seats), new Map(tickets))
    assert.deepEqual(sim.check(), [])
  })
}
