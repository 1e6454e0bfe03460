/*
 * The commands of `tc` that give a link a rate and a queue:
 *
 *   host: eth0 [send queue] ──► switch: p1 ─► br0 ─► p2 ─► q-p2 [port's queue] ──► other host
 */

/** The link between a host and its port of the switch. */
export interface ShapedLink {
  readonly bitsPerSecond: number
  /** The port drops packets for the host that do not fit into this queue. */
  readonly queueBytes: number
  /**
   * The queue of the host's own interface. By default it is so large that only the send buffers of its sockets limit
   * it.
   */
  readonly sendQueueBytes?: number
  /** If it is set, multicast has a queue of its own at the port, with this rate, as at a Wi-Fi access point. */
  readonly multicastBitsPerSecond?: number
}

const FRAME_BYTES = 1514
const SEND_QUEUE_BYTES = 64 << 20
/** A link that was idle may send this long at once. With less, late timers of the kernel would lower the rate. */
const BURST_SECONDS = 0.001
/** Less than a train takes at 1 Gbit/s, so that the queue splits it into packets and spaces them. */
const THROTTLE_BURST_SECONDS = 0.000_24

export function throttleCommand(bitsPerSecond: number): string {
  return `tc qdisc add dev eth0 root ${tokenBucket(bitsPerSecond, SEND_QUEUE_BYTES, THROTTLE_BURST_SECONDS)}`
}

export function linkCommands(port: string, link: ShapedLink): { atHost: string[]; atSwitch: string[] } {
  const queue = `q-${port}`
  return {
    atHost: [
      // A queue must hold and drop single packets.
      'ethtool -K eth0 tso off gso off tx-udp-segmentation off',
      `tc qdisc add dev eth0 root ${tokenBucket(link.bitsPerSecond, link.sendQueueBytes ?? SEND_QUEUE_BYTES)}`,
    ],
    // In a queue on the port itself, a packet would still count against its sender's socket, and slow the sender down
    // as no real switch does. So the queue is on an ifb device, which takes a copy.
    atSwitch: [
      `ip link add ${queue} up type ifb`,
      ...portQueues(queue, link),
      `tc qdisc add dev ${port} clsact`,
      `tc filter add dev ${port} egress u32 match u32 0 0 action mirred egress redirect dev ${queue}`,
    ],
  }
}

function portQueues(device: string, { bitsPerSecond, queueBytes, multicastBitsPerSecond }: ShapedLink): string[] {
  if (multicastBitsPerSecond === undefined)
    return [`tc qdisc add dev ${device} root ${tokenBucket(bitsPerSecond, queueBytes)}`]
  const queue = (id: string, rate: number): string[] => [
    `tc class add dev ${device} parent 1: classid ${id} htb ${rateAndBurst(rate)} quantum ${FRAME_BYTES}`,
    `tc qdisc add dev ${device} parent ${id} bfifo limit ${queueBytes}`,
  ]
  return [
    `tc qdisc add dev ${device} root handle 1: htb default 1`,
    ...queue('1:1', bitsPerSecond),
    ...queue('1:2', multicastBitsPerSecond),
    `tc filter add dev ${device} parent 1: protocol ip u32 match ip dst 224.0.0.0/4 flowid 1:2`,
  ]
}

function tokenBucket(bitsPerSecond: number, queueBytes: number, burstSeconds = BURST_SECONDS): string {
  return `tbf ${rateAndBurst(bitsPerSecond, burstSeconds)} limit ${queueBytes}`
}

function rateAndBurst(bitsPerSecond: number, burstSeconds = BURST_SECONDS): string {
  const burstBytes = Math.max(2 * FRAME_BYTES, (bitsPerSecond / 8) * burstSeconds)
  return `rate ${Math.round(bitsPerSecond)}bit burst ${Math.round(burstBytes)}`
}
