/** Sells numbered seats at several counters. Works with a real or a simulated group. */
import { ReplicatedMap } from 'tutti/map'

export class BoxOffice {
  /** The guest of each sold seat. */
  seats

  static async open(group) {
    const office = new BoxOffice()
    office.seats = await ReplicatedMap.open(group, 'seats')
    return office
  }

  /** Resolves with true if the guest got the seat, or false if it was taken. */
  sell(seat, guest) {
    return this.seats.add(seat, guest)
  }
}
