/** Tests how long an encrypted connection waits for a peer that is too busy for the handshake. */
import { afterEach, expect, jest, test } from '@jest/globals'
import { once } from 'node:events'
import type { Socket } from 'node:net'
import { Connection } from '../../../src/agent/net/connection.ts'
import { bindSockets } from '../../../src/agent/net/sockets.ts'
import { ClusterKey } from '../../../src/features/security/encryption/session.ts'
import { connectTunnel, TunnelAcceptor } from '../../../src/features/security/encryption/tunnels.ts'
import { IDLE_TIMEOUT_MS } from './peers.ts'

const key = new ClusterKey({ id: 1, mark: '', bytes: Buffer.alloc(32, 1) }, 'shop')
const closers: (() => void)[] = []

afterEach(() => {
  for (const close of closers.splice(0)) close()
})

/** Sends a frame to a peer whose host accepts the connection. Its process responds only on request. */
async function sendToBusyPeer() {
  const { tcp, udp, port } = await bindSockets('127.0.0.1', 0)
  udp.close()
  const accepted = new Promise<Socket>((resolve) => tcp.once('connection', resolve))
  const socket = connectTunnel({ host: '127.0.0.1', port }, key)
  const reasons: string[] = []
  const ignore = (): void => undefined
  const connection = new Connection('peer', socket, IDLE_TIMEOUT_MS, {
    onFrame: ignore,
    onOversized: ignore,
    onBufferChange: ignore,
    onClosed: (why) => reasons.push(why),
  })
  connection.send(Uint8Array.of(7))
  const peer = (await accepted).on('error', ignore)
  closers.push(() => {
    socket.destroy()
    peer.destroy()
    tcp.close()
  })
  const hello = await new Promise<Buffer>((resolve) => peer.once('data', resolve))
  const receiveFrame = () =>
    new Promise<number[]>((resolve, reject) => {
      const bytes: number[] = []
      new TunnelAcceptor(() => [key]).accept(peer, hello, {
        onStarted: (tunnel) =>
          tunnel.on('data', (chunk: Buffer) => bytes.push(...chunk) === 5 && resolve(bytes)),
        onAuthenticated: ignore,
        onFailed: (fault) => reject(new Error(fault)),
      })
    })
  /** @returns how many idle timeouts closed the connection, or `limit` */
  const expire = (limit = 100): number => {
    let count = 0
    for (; count < limit && !socket.destroyed; count++) socket.emit('timeout')
    return count
  }
  return { socket, connection, reasons, receiveFrame, expire }
}

test('an encrypted frame arrives although its handshake takes several idle timeouts', async () => {
  const { socket, receiveFrame, expire } = await sendToBusyPeer()
  expire(5)
  expect(socket.destroyed).toBe(false)
  expect(await receiveFrame()).toEqual([0, 0, 0, 1, 7])
  expect(expire()).toBe(1)
})

test('a connection whose handshake is never answered is lost after twelve idle timeouts', async () => {
  const { socket, reasons, expire } = await sendToBusyPeer()
  const restartTimer = jest.spyOn(socket, 'setTimeout')
  expect(expire()).toBe(12)
  expect(restartTimer).toHaveBeenCalledTimes(11)
  await once(socket, 'close')
  expect(reasons).toEqual(['lost'])
})

test('a liveness connection waits only one idle timeout for its handshake', async () => {
  const { connection, expire } = await sendToBusyPeer()
  connection.keepOpen('own')
  expect(expire()).toBe(1)
})
