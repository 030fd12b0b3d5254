/** Recognizes a client on this host that has connected without a proxy. See `lock-deadline.ts`. */
import type { Socket } from 'node:net'
import { resolve } from 'node:path'
import { isLoopback, isSameHost, splitAddress } from '../../../base/address.js'
import { formatPeerAddress } from '../../../agent/net/endpoints.js'
import { parseSocketPath } from '../../../client/address.js'

type SocketEnds = Pick<Socket, 'localAddress' | 'localPort' | 'remoteAddress'>

/**
 * A proxy listens at another address than the agent, so the client must name the agent's own.
 *
 * @param connectedTo the percent-encoded URL or `unix:PATH` to which the client has connected
 * @param api the address on which the agent listens
 */
export function isDirectConnection(connectedTo: string, socket: SocketEnds, api: string): boolean {
  const path = parseSocketPath(api)
  if (path !== undefined) return connectedTo === encodeURI(`unix:${resolve(path)}`)
  const { localAddress = '', localPort = 0, remoteAddress = '' } = socket
  const local = formatPeerAddress(localAddress, localPort)
  const names = isLoopback(splitAddress(local)?.host ?? '')
    ? [local, `localhost:${localPort}`]
    : [local]
  return (
    isSameHost(local, formatPeerAddress(remoteAddress, 0)) &&
    names.map(encodeURI).includes(connectedTo.replace(/^https?:\/\//, ''))
  )
}
