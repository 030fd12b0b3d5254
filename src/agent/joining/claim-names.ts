/**
 * Shows names to the other processes on this machine. A name ends with its process, and can be read
 * while that process hangs. It is both an abstract socket and an empty file in the user's directory:
 * macOS and some sandboxes lack the sockets, and other users and homes do not see the files.
 */
import { createSocket, type Socket } from 'node:dgram'
import { mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer, type Server } from 'node:net'
import { join } from 'node:path'
import { PRIVATE_DIRECTORY_MODE, PRIVATE_FILE_MODE } from '../disk/private-files.ts'
import { attempt, hasProcess, listFolder } from './registrations.ts'

/** Sockets in Linux's abstract namespace, which all users of one loopback share. */
export class AbstractSockets {
  private readonly servers = new Map<string, Server>()

  /** Returns false if another process has the name, or if such sockets cannot be used. */
  add(name: string): boolean {
    if (this.servers.has(name) || process.platform !== 'linux') return this.servers.has(name)
    const server = createServer((socket) => socket.destroy()).on('error', () => undefined)
    attempt(() => server.listen({ path: `\0${name}`, exclusive: true }))
    if (server.listening) this.servers.set(name, server)
    return server.listening
  }

  /** Closes all other sockets, the latest first. */
  keepOnly(names: readonly string[]): void {
    for (const [name, server] of [...this.servers].toReversed())
      if (!names.includes(name) && this.servers.delete(name)) server.close()
  }
}

/** Lists the abstract sockets of all agents, without the padding of their names. */
export function listAbstractSockets(): string[] {
  const table = attempt(() => readFileSync('/proc/self/net/unix', 'latin1')) ?? ''
  return table.match(/(?<= @)murmur[\w.-]+/g) ?? []
}

export class ClaimNames {
  readonly folder: string | undefined
  private readonly sockets = new AbstractSockets()
  private files: string[] = []
  /** A file counts while its process exists and has this port. A PID alone may have been reused. */
  private port: Socket | undefined

  constructor(userDirectory: string | undefined) {
    this.folder = userDirectory && join(userDirectory, 'claims')
  }

  /** Replaces the names without a gap. If the new ones cannot be shown, the old ones stay. */
  show(names: readonly string[]): void {
    const sockets = names.filter((name) => this.sockets.add(name))
    const files = names.flatMap((name) => attempt(() => this.createFile(name)) ?? [])
    if (sockets.length < names.length && files.length < names.length) return
    this.sockets.keepOnly(names)
    for (const path of this.files) if (!files.includes(path)) attempt(() => rmSync(path))
    this.files = files
    if (names.length > 0) return
    this.port?.close()
    this.port = undefined
  }

  /** Lists the names of all processes, and deletes the files of those that have ended. */
  list(): string[] {
    const { folder } = this
    const inFiles = (folder === undefined ? [] : listFolder(folder)).flatMap((file) => {
      const [pid, port, name] = file.split('+')
      if (name === undefined) return []
      if (isPortTaken(Number(port))) return hasProcess(Number(pid)) ? name : []
      attempt(() => rmSync(join(folder ?? '', file)))
      return []
    })
    return [...new Set([...listAbstractSockets(), ...inFiles])]
  }

  private createFile(name: string): string | undefined {
    this.port ??= bindPort(0)
    if (this.folder === undefined || this.port === undefined) return undefined
    const path = join(this.folder, [process.pid, this.port.address().port, name].join('+'))
    mkdirSync(this.folder, { recursive: true, mode: PRIVATE_DIRECTORY_MODE })
    writeFileSync(path, '', { mode: PRIVATE_FILE_MODE })
    return path
  }
}

function isPortTaken(port: number): boolean {
  return bindPort(port)?.close() === undefined
}

function bindPort(port: number): Socket | undefined {
  const socket = createSocket('udp4').on('error', () => undefined)
  if (attempt(() => socket.bindSync({ address: '127.0.0.1', port }))) return socket
  return void socket.close()
}
