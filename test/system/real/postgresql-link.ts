import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

/** A TCP proxy on loopback whose connections a test can break. */
export class Link {
  readonly #server = createServer()
  readonly #pairs = new Set<readonly [near: Socket, far: Socket]>()

  static async to(port: number): Promise<Link> {
    const link = new Link()
    link.#server.on('connection', near => {
      const far = connect(port, '127.0.0.1')
      const pair = [near, far] as const
      link.#pairs.add(pair)
      for (const socket of pair) socket.setNoDelay().on('error', () => near.destroy())
      near.on('close', () => link.#pairs.delete(pair) && far.destroy())
      near.pipe(far).pipe(near)
    })
    await once(link.#server.listen(0, '127.0.0.1'), 'listening')
    return link
  }

  get port(): number {
    return (this.#server.address() as AddressInfo).port
  }

  cut(): void {
    for (const [near] of this.#pairs) near.destroy()
  }

  /** Like a firewall that forgets the open connections. */
  silence(): void {
    for (const [near, far] of this.#pairs) {
      near.unpipe(far).resume()
      far.unpipe(near).destroy()
    }
  }

  close(): void {
    this.cut()
    this.#server.close()
  }
}
