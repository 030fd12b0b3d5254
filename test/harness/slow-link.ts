/** A loopback port that leads to an agent's port, as a NAT does, and can delay what is sent to it over TCP. */
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { freePort } from './ports.ts'

const HOST = '127.0.0.1'

export class SlowLink {
  /** Responses, and the connections that the agent opens itself, are not delayed. */
  delayMs = 0
  private readonly agentPort: number
  private readonly tcp = createServer({ noDelay: true }, (peer) => this.relay(peer))
  private readonly udp = createSocket('udp4')
  /** By the port of the peer whose datagrams each one relays. */
  private readonly relays = new Map<number, UdpSocket>()

  constructor(agentPort: number) {
    this.agentPort = agentPort
    this.udp.on('message', (bytes, { port }) => this.getRelay(port).send(bytes, agentPort, HOST))
  }

  /** @returns the address for the agent to advertise */
  async open(): Promise<string> {
    const port = await freePort()
    await once(this.tcp.listen(port, HOST), 'listening')
    await once(this.udp.bind(port, HOST), 'listening')
    return `${HOST}:${port}`
  }

  /** The connections end with the agents. */
  close(): void {
    for (const each of [this.tcp, this.udp, ...this.relays.values()]) each.close()
  }

  private relay(peer: Socket): void {
    const agent = connect({ port: this.agentPort, host: HOST, noDelay: true })
    let sent: Promise<unknown> = Promise.resolve()
    const send = (step: () => void): void => {
      const due = new Promise((resolve) => setTimeout(resolve, this.delayMs))
      sent = Promise.all([sent, due]).then(step)
    }
    peer.on('data', (bytes) => send(() => agent.write(bytes)))
    peer.on('close', () => send(() => agent.end())).on('error', () => undefined)
    agent.on('error', () => peer.destroy()).pipe(peer)
  }

  private getRelay(peerPort: number): UdpSocket {
    const relay =
      this.relays.get(peerPort) ??
      createSocket('udp4', (bytes) => this.udp.send(bytes, peerPort, HOST)).bind(0, HOST)
    this.relays.set(peerPort, relay)
    return relay
  }
}
