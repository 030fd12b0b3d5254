/**
 * Sends requests on a dedicated connection whose socket a child process can inherit, which `fetch`
 * does not allow. An agent holds a lock for as long as the connection stays open. With TLS the
 * child inherits the underlying TCP socket: that keeps the lock held, although the child cannot
 * read the traffic.
 */
import { request } from 'node:http'
import { Agent, request as secureRequest } from 'node:https'
import { connect, isIP, type Socket } from 'node:net'
import { connect as secure } from 'node:tls'
import { urlToHttpOptions } from 'node:url'
import { parseSocketPath } from '../../../client/address.ts'
import type { HttpTransport } from '../../../client/request.ts'
import { sendNodeRequest, toFetchResponse } from '../../../client/socket.ts'

const HTTPS_PORT = 443

export interface DedicatedConnection {
  readonly transport: HttpTransport
  /**
   * Returns the TCP or Unix socket of the last response (beneath TLS, if any), for a child process
   * to inherit.
   */
  readonly socket: () => Socket | undefined
}

export function createDedicatedConnection(url: string): DedicatedConnection {
  let lastSocket: Socket | undefined
  const transport: HttpTransport = async (path, init) => {
    const socketPath = parseSocketPath(url)
    /** The TCP socket under TLS. */
    let tcpSocket: Socket | undefined
    const response = await sendNodeRequest((options) => {
      if (socketPath !== undefined) return request({ ...options, socketPath, path, agent: false })
      const target = new URL(`${url}${path}`)
      const requestOptions = { ...urlToHttpOptions(target), ...options }
      if (target.protocol !== 'https:') return request({ ...requestOptions, agent: false })
      return secureRequest({
        ...requestOptions,
        agent: createTlsAgent(target, (socket) => (tcpSocket = socket)),
      })
    }, init)
    lastSocket = tcpSocket ?? response.socket
    return toFetchResponse(response)
  }
  return { transport, socket: () => lastSocket }
}

/** @param onSocket receives the underlying TCP socket, which a `TLSSocket` does not expose */
function createTlsAgent({ hostname, port }: URL, onSocket: (tcpSocket: Socket) => void): Agent {
  const host = hostname.replace(/^\[|\]$/g, '')
  const agent = new Agent()
  agent.createConnection = () => {
    const plain = connect(port === '' ? HTTPS_PORT : Number(port), host)
    const servername = isIP(host) === 0 ? { servername: host } : {}
    const socket = secure({ socket: plain, host, ...servername })
    plain.on('error', (error) => socket.destroy(error))
    onSocket(plain)
    return socket
  }
  return agent
}
