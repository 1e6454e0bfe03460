import { LITTLE, type NativeSocket } from './native-socket.js'

/** Returns the time of day at which the last datagram that was read from a socket reached it: socket(7). */
const SIOCGSTAMPNS = 0x8907
const CLOCK_REALTIME = 0
/** Index of the lower half of a 64-bit integer among 32-bit words. */
const LOW = LITTLE ? 0 : 1

/**
 * Tells how long the last datagram has waited in its socket. It works for those that dgram has read too, which a
 * control message (SO_TIMESTAMP) would not. The system stamps datagrams only from the first call on.
 */
export class ArrivalClock {
  readonly #socket: NativeSocket
  /** Two `struct timespec` of a 64-bit system: the arrival, and the present. */
  readonly #times = new Int32Array(new ArrayBuffer(32))
  readonly #address: number

  constructor(socket: NativeSocket) {
    this.#socket = socket
    this.#address = socket.libc.addressOf(new Uint8Array(this.#times.buffer))
  }

  /** 0 if the system does not tell. */
  waitedMs(): number {
    const { libc, fd } = this.#socket
    if (libc.pointerBytes !== 8 || libc.ioctl(fd, SIOCGSTAMPNS, this.#address) !== 0) return 0
    libc.clock_gettime(CLOCK_REALTIME, this.#address + 16)
    const times = this.#times
    const seconds = (times[4 + LOW] - times[LOW]) | 0
    // Somebody may have set the clock back.
    return Math.max(0, 1_000 * seconds + (times[6 + LOW] - times[2 + LOW]) / 1e6)
  }
}
