/** The commands and settings that errors and advice name, which differ between systems. */
interface Remedies {
  /** Commands, in backticks. */
  showInterface(name: string): string
  readonly showRoutes: string
  pingWhole(address: string, bytes: number): string
  /** Instructions, without a full stop. */
  addRoute(name: string, family: 4 | 6): string
  raiseReceiveBuffer(bytes: number): string
  /** For the first multicast group of a socket. Limits on the number of groups apply to each socket alone. */
  readonly allowGroup: string
  readonly allowPort: string
  readonly allowTraffic: string
}

const LINUX: Remedies = {
  showInterface: name => `\`ip address show ${name}\``,
  showRoutes: '`ip route`',
  pingWhole: (address, bytes) => `\`ping -M do -s ${bytes} ${address}\``,
  addRoute: (name, family) =>
    family === 6
      ? `try \`ip -6 route add ff00::/8 dev ${name} table local\``
      : `try \`ip link set ${name} up multicast on\` and \`ip route add 239.0.0.0/8 dev ${name}\``,
  raiseReceiveBuffer: bytes => `allow a larger one with \`sysctl -w net.core.rmem_max=${bytes}\``,
  allowGroup: 'raise `sysctl net.core.optmem_max`, or check whether the system is short of memory',
  allowPort: 'choose a `port` above 1023, or check the firewall',
  allowTraffic: 'allow UDP in the firewall',
}

const BSD: Remedies = {
  ...LINUX,
  showInterface: name => `\`ifconfig ${name}\``,
  showRoutes: '`netstat -rn`',
  pingWhole: (address, bytes) => `\`ping -D -s ${bytes} ${address}\``,
  addRoute: (name, family) =>
    `try \`route add ${family === 6 ? '-inet6 ff00::/8' : '-net 239.0.0.0/8'} -interface ${name}\``,
  raiseReceiveBuffer: bytes => `allow a larger one with \`sysctl -w kern.ipc.maxsockbuf=${bytes}\``,
  allowGroup: 'check whether the system is short of memory',
}

const LOCAL_NETWORK = 'allow this program or its terminal under System Settings > Privacy & Security > Local Network'

const MACOS: Remedies = {
  ...BSD,
  addRoute: (name, family) => `${LOCAL_NETWORK}, ${BSD.addRoute(name, family)}`,
  allowTraffic: LOCAL_NETWORK,
}

const WINDOWS: Remedies = {
  showInterface: () => '`ipconfig /all`',
  showRoutes: '`route print`',
  pingWhole: (address, bytes) => `\`ping -f -l ${bytes} ${address}\``,
  addRoute: name => `check that ${name} is connected`,
  raiseReceiveBuffer: () => 'check whether the system is short of memory',
  allowGroup: 'check whether the system is short of memory',
  allowPort: 'choose a `port` that `netsh interface ipv4 show excludedportrange protocol=udp` does not list',
  allowTraffic: 'allow Node.js in Windows Defender Firewall',
}

export function remedies(): Remedies {
  if (process.platform === 'win32') return WINDOWS
  if (process.platform === 'darwin') return MACOS
  return process.platform.endsWith('bsd') ? BSD : LINUX
}
