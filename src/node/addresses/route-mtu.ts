import { addressFamily, LITTLE, type Libc, SOCK_DGRAM_CLOEXEC_NONBLOCK } from '../sockets/native-socket.js'
import type { Family } from './interfaces.js'

/*
 * Asks Linux for routes, as `ip route get fibmatch` does (rtnetlink(7)). IP_MTU would be simpler, but it includes what
 * the host has learned from ICMP messages, which anybody can forge.
 */
const AF_NETLINK = 16
const NETLINK_ROUTE = 0
const NLM_F_REQUEST = 1
const RTM_NEWROUTE = 24
const RTM_GETROUTE = 26
const RTM_F_FIB_MATCH = 0x2000
const RTA_DST = 1
const RTA_SRC = 2
const RTA_METRICS = 8
const RTAX_MTU = 2
/** A message begins with `nlmsghdr` and `rtmsg`. Attributes follow, each with its length and type in four bytes. */
const RTMSG_AT = 16
const ATTRIBUTES_AT = 28
const ATTRIBUTE_HEADER_BYTES = 4

/** Allocated outside V8's heap, so that its address does not change. */
const message = new Uint8Array(new ArrayBuffer(4096))
const view = new DataView(message.buffer)

/**
 * The smallest MTU that is configured on the routes to `hosts`; infinite if none has one, or the system does not tell.
 * Addresses are in binary form.
 */
export function routeMtu(libc: Libc, family: Family, source: Uint8Array, hosts: readonly Uint8Array[]): number {
  let mtu = Number.POSITIVE_INFINITY
  const fd = libc.socket(AF_NETLINK, SOCK_DGRAM_CLOEXEC_NONBLOCK, NETLINK_ROUTE)
  if (fd < 0) return mtu
  const pointer = libc.addressOf(message)
  for (const host of hosts) {
    // The kernel has answered when `sendto` returns.
    if (libc.sendto(fd, pointer, writeRequest(family, source, host), 0, 0, 0) < 0) continue
    mtu = Math.min(mtu, readMtu(libc.recvfrom(fd, pointer, message.length, 0, 0, 0)))
  }
  libc.close(fd)
  return mtu
}

/** Returns the length of the request. */
function writeRequest(family: Family, source: Uint8Array, host: Uint8Array): number {
  message.fill(0, 0, ATTRIBUTES_AT)
  const length = writeAttribute(writeAttribute(ATTRIBUTES_AT, RTA_DST, host), RTA_SRC, source)
  view.setUint32(0, length, LITTLE)
  view.setUint16(4, RTM_GETROUTE, LITTLE)
  view.setUint16(6, NLM_F_REQUEST, LITTLE)
  message.set([addressFamily(family), 8 * host.length, 8 * source.length], RTMSG_AT)
  view.setUint32(RTMSG_AT + 8, RTM_F_FIB_MATCH, LITTLE)
  return length
}

function writeAttribute(at: number, type: number, value: Uint8Array): number {
  const length = ATTRIBUTE_HEADER_BYTES + value.length
  view.setUint16(at, length, LITTLE)
  view.setUint16(at + 2, type, LITTLE)
  message.set(value, at + ATTRIBUTE_HEADER_BYTES)
  return at + length
}

function readMtu(length: number): number {
  const isRoute = length >= ATTRIBUTES_AT && view.getUint16(4, LITTLE) === RTM_NEWROUTE
  const metrics = isRoute ? findAttribute(RTA_METRICS, { at: ATTRIBUTES_AT, end: length }) : undefined
  const mtu = metrics && findAttribute(RTAX_MTU, metrics)
  return (mtu && view.getUint32(mtu.at, LITTLE)) || Number.POSITIVE_INFINITY
}

interface Span {
  readonly at: number
  readonly end: number
}

/** The value of the attribute of this type, among those in the span. */
function findAttribute(type: number, { at, end }: Span): Span | undefined {
  while (at + ATTRIBUTE_HEADER_BYTES <= end) {
    const length = view.getUint16(at, LITTLE)
    if (length < ATTRIBUTE_HEADER_BYTES || at + length > end) break
    if (view.getUint16(at + 2, LITTLE) === type) return { at: at + ATTRIBUTE_HEADER_BYTES, end: at + length }
    at += (length + 3) & ~3
  }
  return undefined
}
