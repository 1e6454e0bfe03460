import { basename, join } from 'node:path'
import { fileURLToPath } from 'node:url'

const TUTTI = [process.execPath, fileURLToPath(new URL('../../dist/src/cli/main.js', import.meta.url))]
/** The size of the receive buffer that tutti also requests. */
const BUFFER_BYTES = String(8 << 20)

/**
 * The command lines of each program. `ready` matches the output of a receiver that waits for the sender. The others
 * have options that suit the link, while tutti has its defaults. No program encrypts.
 */
export const PROGRAMS = {
  tutti: {
    receiver: ({ dir }) => [...TUTTI, 'receive', 'files', dir, '--no-secret'],
    ready: /waits for files/,
    sender: ({ file, addresses }) => [
      ...TUTTI,
      'send',
      'files',
      file,
      '--receivers',
      String(addresses.length),
      '--no-secret',
    ],
  },
  uftp: {
    needs: 'uftpd',
    receiver: ({ dir, address }) => ['uftpd', '-d', '-q', '-D', dir, '-I', address, '-B', BUFFER_BYTES],
    ready: /UFTP version/,
    // With a list of receivers and a realistic round trip, it starts as soon as they have answered.
    sender: ({ file, address, addresses, mbit }) => [
      ...['uftp', '-I', address, '-Y', 'none', '-R', String(1_000 * mbit), '-b', '1400', '-r', '0.01'],
      ...['-H', addresses.map(uftpIdOf).join(), file],
    ],
  },
  udpcast: {
    needs: 'udp-sender',
    receiver: ({ dir, file }) => ['udp-receiver', ...UDPCAST, '--file', join(dir, basename(file))],
    ready: /UDP receiver for/,
    sender: ({ file, addresses }) => [
      ...['udp-sender', ...UDPCAST, '--file', file, '--full-duplex', '--min-receivers', String(addresses.length)],
      ...['--rexmit-hello-interval', '100'],
    ],
  },
}

const UDPCAST = ['--interface', 'eth0', '--mcast-rdv-address', '239.77.0.1', '--nokbd', '--no-progress']

const uftpIdOf = address => `0x${Buffer.from(address.split('.').map(Number)).toString('hex')}`
