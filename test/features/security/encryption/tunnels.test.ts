/** Tests that TLS session resumption cannot bypass the removal of a key. */
import { expect, test } from '@jest/globals'
import { createServer, type AddressInfo } from 'node:net'
import { connect, type ConnectionOptions } from 'node:tls'
import type { ClusterKey } from '../../../../src/features/security/encryption/session.ts'
import { TunnelAcceptor } from '../../../../src/features/security/encryption/tunnels.ts'

test('a TLS session ticket is rejected after its key is removed', async () => {
  const key = { id: 7, tlsPsk: Buffer.alloc(32, 7) } as unknown as ClusterKey
  let keys = [key]
  const outcomes: string[] = []
  const tunnels = new TunnelAcceptor(() => keys)
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    socket.once('data', (first: Buffer) =>
      tunnels.accept(socket, first, {
        onStarted: (inner) => void inner.on('data', () => inner.end('heard')),
        onAuthenticated: () => void outcomes.push('authenticated'),
        onFailed: (reason) => void outcomes.push(reason),
      }),
    )
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  /** @returns the last session ticket received, if any */
  const connectOnce = (options: ConnectionOptions): Promise<Buffer | undefined> =>
    new Promise((resolve) => {
      let ticket: Buffer | undefined
      const socket = connect({
        ...{ port, host: '127.0.0.1', ciphers: 'TLS_AES_128_GCM_SHA256:PSK' },
        ...{ minVersion: 'TLSv1.3', ecdhCurve: 'X25519', rejectUnauthorized: false },
        ...options,
      })
      socket.on('session', (received) => (ticket = received))
      socket.on('secureConnect', () => socket.write('hello'))
      socket.on('error', () => undefined).on('close', () => resolve(ticket))
      socket.resume()
    })
  const session = await connectOnce({ pskCallback: () => ({ psk: key.tlsPsk, identity: '7' }) })
  expect([outcomes, session]).toEqual([['authenticated'], expect.anything()])
  keys = []
  await connectOnce({ session })
  expect(outcomes).toEqual(['authenticated', 'unknownKey'])
  server.close()
})
