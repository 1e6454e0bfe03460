# Prints the payload of each UDP datagram that arrives at a device, in hex. Argument: the device.
import errno
import socket
import sys

ETH_P_ALL, IPV4, IPV6, UDP, FRAGMENT = 0x0003, 0x0800, 0x86DD, 17, 44

capture = socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL))
capture.bind((sys.argv[1], ETH_P_ALL))
print('ready', flush=True)
while True:
    try:
        packet, (_, protocol, direction, *_) = capture.recvfrom(65536)
    except OSError as error:
        if error.errno == errno.ENETDOWN:
            continue
        raise
    if direction == socket.PACKET_OUTGOING:
        continue
    if protocol == IPV4 and packet[9] == UDP:
        print(packet[4 * (packet[0] & 15) + 8 :].hex(), flush=True)
    elif protocol == IPV6 and packet[6] in (UDP, FRAGMENT):
        print(packet[48:].hex(), flush=True)
