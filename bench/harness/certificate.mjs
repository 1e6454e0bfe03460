import { execFileSync } from 'node:child_process'

/** Writes a self-signed TLS certificate for these IP addresses, and its key. Returns the paths of the two files. */
export function writeCertificate(dir, addresses) {
  const [cert, key] = [`${dir}/cert.pem`, `${dir}/key.pem`]
  const subject = ['-subj', '/CN=bench', '-addext', `subjectAltName=${addresses.map(address => `IP:${address}`)}`]
  const files = ['-keyout', key, '-out', cert]
  execFileSync('openssl', ['req', '-x509', '-newkey', 'rsa:2048', '-nodes', ...subject, ...files], { stdio: 'pipe' })
  return { cert, key }
}
