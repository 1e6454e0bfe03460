/** Bounds that all members of all releases keep, so that one hostile or broken datagram cannot cost much. */

export const NAME_BYTES_MAX = 255
/**
 * The largest metadata, as JSON, of one member and of all members of a view. Every view change sends it to everybody.
 */
export const META_BYTES_MAX = 512
export const VIEW_META_BYTES_MAX = 131_072
/** The shortest failure timeout. A shorter silence is normal between two heartbeats. */
export const FAILURE_TIMEOUT_MS_MIN = 400
export const FAILURE_TIMEOUT_MS_MAX = 60_000
/** The default failure timeout. */
export const FAILURE_TIMEOUT_MS = 600
export const MEMBERS_MAX = 4096
/** The lowest value of `votersMax`. Fewer voters would not survive the loss of any one of them. */
export const VOTERS_MAX_MIN = 3
/** The largest message size that a view can have: 1 GiB. */
export const MESSAGE_BYTES_MAX = 1_073_741_824
/** Limits of the kernel for one train: packets, and bytes of a UDP payload. */
export const TRAIN_PACKETS_MAX = 64
export const TRAIN_BYTES_MAX = 65_507
export const PACKET_BYTES_MIN = 512
export const isPacketSize = (bytes: number | null | undefined): bytes is number =>
  bytes != null && bytes >= PACKET_BYTES_MIN && bytes <= TRAIN_BYTES_MAX
/** Number of ranges in one NACK. A member requests further ranges once these are filled. */
export const NACK_RANGES_MAX = 256
/**
 * The longest packet of a control message that has several. Every link that carries IPv6 passes it, so a joiner
 * receives the decision that admits it, whatever the packet size of the group.
 */
export const CONTROL_BYTES_MAX = 1_232
/**
 * The size of a member's control packets.
 * @param overheadBytes  what the network adds to each packet, such as a seal
 */
export const controlBytesOf = (packetBytes: number, overheadBytes = 0): number =>
  Math.min(packetBytes, CONTROL_BYTES_MAX - overheadBytes)
/** Fragments of one control message: enough for a view of MEMBERS_MAX members. */
export const CONTROL_FRAGMENTS_MAX = 1_280

/** The highest value of the option `servers`. A view lists one seat for each server. */
export const SERVERS_MAX = 64

/** The members on one host take their ports from a range of this size. */
export const PORTS_PER_HOST = 16

/** The most channels for which one member is lazy: docs/internals/majority.md. */
export const LAZY_CHANNELS_MAX = 64
