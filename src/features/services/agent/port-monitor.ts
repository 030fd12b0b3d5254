/**
 * Decides whether a service's port keeps it from being up.
 *
 * The kernel's table of listening sockets is the cheapest evidence, but it is indirect. It lacks
 * UDP services and ports published by NAT, and it does not show whether a socket on `::` accepts
 * IPv4. Where the table is inconclusive, a connection decides. A service that has health checks and
 * shows no sign of using TCP is left to those checks.
 *
 * There is no table for a service on another host, or outside Linux. The agent then keeps a
 * connection to the port open, unless the service has a script or TTL check.
 */
import { isIPv4 } from 'node:net'
import type { Millis } from '../../../base/machine.ts'
import { ConnectionMonitor } from './connection-monitor.ts'
import {
  findListeningSockets,
  getListenAddresses,
  isUdpPortBound,
  type PortTable,
} from './listening-ports.ts'
import type { Scope } from '../../../agent/system/scope.ts'

/** Delays after a failed connection attempt. With a port table, connecting is only a fallback. */
const RETRY_DELAY_MS: Millis = 500
const FALLBACK_RETRY_DELAY_MS: Millis = 2000
const NOT_CHECKED = 'not checked yet'

interface PortMonitorDeps {
  readonly scope: Scope
  /** Called when `problem` has changed. */
  onChange(previous: string | undefined): void
  /** @param isReplacement whether it took over the port from another process without a gap */
  onNewProcess(isReplacement: boolean): void
}

/** What the service's health checks can tell about it. */
export interface CheckCoverage {
  readonly hasChecks: boolean
  /**
   * Whether a command or heartbeat stands in for connections where there is no port table. MySQL
   * blocks a host that repeatedly connects without a handshake.
   */
  readonly replacesConnections: boolean
}

interface Assessment {
  readonly problem: string | undefined
  readonly needsConnection: boolean
}

const NO_PROBLEM: Assessment = { problem: undefined, needsConnection: false }

export class PortMonitor {
  /** Why the service cannot be up, or undefined if its port is no obstacle. */
  problem: string | undefined = NOT_CHECKED
  private readonly host: string
  private readonly port: number
  private readonly deps: PortMonitorDeps
  private coverage: CheckCoverage = { hasChecks: false, replacesConnections: false }
  /** Undefined if the service's address is not covered by this host's table. */
  private table: PortTable | undefined
  /** The inodes of the sockets that may serve the address. Bounded by the operating system. */
  private sockets: readonly string[]
  /** Whether the current sockets have accepted a connection. */
  private areSocketsConfirmed = false
  private connection: ConnectionMonitor | undefined
  /** Undefined until `connection` has a result. */
  private lastAttempt: { readonly failure: string | undefined } | undefined
  /** Once the port was open, the service is known to use TCP, and a closed port is a failure. */
  private wasOpen = false

  /** Monitoring starts with the first call of `setCoverage`. */
  constructor(host: string, port: number, table: PortTable | undefined, deps: PortMonitorDeps) {
    this.host = host
    this.port = port
    this.table = table
    this.sockets = table ? findListeningSockets(table, host, port) : []
    this.deps = deps
  }

  setCoverage(coverage: CheckCoverage): void {
    this.coverage = coverage
    this.evaluate()
  }

  /** If all sockets on the port are new, the service has restarted. */
  applyPortTable(table: PortTable): void {
    if (this.table === undefined) return
    const previous = this.sockets
    this.table = table
    this.sockets = findListeningSockets(table, this.host, this.port)
    const isUnchanged = previous.some((socket) => this.sockets.includes(socket))
    if (!isUnchanged && previous.length + this.sockets.length > 0) {
      // The connection may have found the new process before the table showed it.
      const isNewProcess = this.sockets.length > 0 && !this.isConnected
      this.areSocketsConfirmed = this.sockets.length > 0 && this.isConnected
      this.disconnect()
      if (isNewProcess) this.deps.onNewProcess(previous.length > 0)
    }
    this.evaluate()
  }

  private get isConnected(): boolean {
    return this.lastAttempt !== undefined && this.lastAttempt.failure === undefined
  }

  private evaluate(): void {
    const { problem, needsConnection } = this.table
      ? this.assessLocal(this.table)
      : this.assessRemote()
    if (needsConnection) this.connect()
    else this.disconnect()
    const previous = this.problem
    this.problem = problem
    if (problem !== previous) this.deps.onChange(previous)
  }

  private assessLocal(table: PortTable): Assessment {
    const { host, port, sockets } = this
    if (sockets.length > 0) {
      const mayBeIpv6Only =
        isIPv4(host) && sockets.every((socket) => table.get(port)?.get(socket) === '::')
      if (!mayBeIpv6Only || this.areSocketsConfirmed) {
        this.wasOpen = true
        return NO_PROBLEM
      }
      // Until the first attempt has a result, the previous assessment stands.
      const problem = this.lastAttempt ? `listening only on IPv6, not on ${host}` : this.problem
      return { problem, needsConnection: true }
    }
    const otherAddresses = getListenAddresses(table, port)
    const mayNotUseTcp = (): boolean => otherAddresses.length === 0 || isUdpPortBound(port)
    if (port === 0 || (this.coverage.hasChecks && !this.wasOpen && mayNotUseTcp()))
      return NO_PROBLEM
    const problem =
      otherAddresses.length === 0
        ? `nothing is listening on TCP port ${port}`
        : `listening only on ${otherAddresses.join(' and ')}, not on its advertised address`
    return { problem: this.isConnected ? undefined : problem, needsConnection: true }
  }

  private assessRemote(): Assessment {
    const { hasChecks, replacesConnections } = this.coverage
    if (this.port === 0 || replacesConnections) return NO_PROBLEM
    if (hasChecks && !this.wasOpen) return { problem: undefined, needsConnection: true }
    return {
      problem: this.lastAttempt ? this.lastAttempt.failure : NOT_CHECKED,
      needsConnection: true,
    }
  }

  private connect(): void {
    this.connection ??= new ConnectionMonitor(this.deps.scope, {
      host: this.host,
      port: this.port,
      retryDelayMs: this.table ? FALLBACK_RETRY_DELAY_MS : RETRY_DELAY_MS,
      onResult: (failure) => this.handleAttempt(failure),
    })
  }

  disconnect(): void {
    this.connection?.close()
    this.connection = undefined
    this.lastAttempt = undefined
  }

  private handleAttempt(failure: string | undefined): void {
    const hadFailed = this.lastAttempt?.failure !== undefined
    this.lastAttempt = { failure }
    if (failure === undefined) {
      this.wasOpen = true
      this.areSocketsConfirmed = this.sockets.length > 0
      if (hadFailed) this.deps.onNewProcess(false)
    }
    this.evaluate()
  }
}
