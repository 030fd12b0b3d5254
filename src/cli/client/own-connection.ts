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
import { socketPathOf } from '../../client/address.js'
import type { Via } from '../../client/request.js'
import { answered, responseOf } from '../../client/socket.js'

const HTTPS_PORT = 443

export interface OwnConnection {
  readonly via: Via
  /**
   * Returns the TCP or Unix socket of the last response (beneath TLS, if any), for a child process
   * to inherit.
   */
  readonly socket: () => Socket | undefined
}

export function ownConnection(url: string): OwnConnection {
  let last: Socket | undefined
  const via: Via = async (path, init) => {
    const socketPath = socketPathOf(url)
    /** The TCP socket under TLS. */
    let below: Socket | undefined
    const answer = await answered((options) => {
      if (socketPath !== undefined) return request({ ...options, socketPath, path, agent: false })
      const where = new URL(`${url}${path}`)
      const all = { ...urlToHttpOptions(where), ...options }
      if (where.protocol !== 'https:') return request({ ...all, agent: false })
      return secureRequest({ ...all, agent: agentOver(where, (socket) => (below = socket)) })
    }, init)
    last = below ?? answer.socket
    return responseOf(answer)
  }
  return { via, socket: () => last }
}

/** @param connected receives the underlying TCP socket, which a `TLSSocket` does not expose */
function agentOver({ hostname, port }: URL, connected: (below: Socket) => void): Agent {
  const host = hostname.replace(/^\[|\]$/g, '')
  const agent = new Agent()
  agent.createConnection = () => {
    const plain = connect(port === '' ? HTTPS_PORT : Number(port), host)
    const servername = isIP(host) === 0 ? { servername: host } : {}
    const socket = secure({ socket: plain, host, ...servername })
    plain.on('error', (error) => socket.destroy(error))
    connected(plain)
    return socket
  }
  return agent
}
