/** Monitors one service through its port, its health checks and its own reports. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { Millis } from '../../base/machine.js'
import { errorText } from '../../base/thrown.js'
import type { ToldService, UnwellService } from '../../cluster/reports/service-facts.js'
import type { ServiceSetting } from '../configuration/service-text.js'
import { isHere } from '../net/own-address.js'
import { monotonic } from '../system/clock.js'
import type { CheckResult } from './check.js'
import { HeldConnection } from './held-connection.js'
import { addressesAt, socketsAt, type PortTable } from './listeners.js'
import { ServiceHealth, type CheckKind } from './service-health.js'

const SOON: Millis = 500
const PATIENCE: Millis = 5000

type Check = (signal: AbortSignal) => Promise<CheckResult>

/** A status that a service or an operator can report. `resumed` cancels `draining`. */
export type Word = 'up' | 'failing' | 'draining' | 'resumed'

export class WatchedService {
  /** May be replaced while monitoring continues, if only its tags or metadata change. */
  service: ToldService
  setting: ServiceSetting
  /** False for services from the settings or the embedding application. */
  isAsked = false
  private readonly isSeen: boolean
  /** Updated by `unwell`. Set it to undefined to restart the count. */
  absentSince: Millis | undefined
  private readonly health: ServiceHealth
  private readonly host: string
  /** Called when the service's state may have changed. */
  private readonly changed: () => void
  private readonly held: HeldConnection | undefined
  /** Bounded: one per kind. */
  private readonly checks: readonly (readonly [CheckKind, Check])[]
  /** Cancels the running checks. Undefined while the port is closed, when no checks run. */
  private asking: AbortController | undefined
  private portWords: string | undefined
  /**
   * The inodes of the sockets that listen on the service's port. Bounded by the operating system.
   */
  private sockets: readonly string[] = []
  private heartbeat: NodeJS.Timeout | undefined

  /**
   * @param host the host at which the service is reached
   * @param isSeen whether the caller supplies port tables through `look`. Otherwise an idle
   *   connection monitors the port, unless the service has a command or heartbeat check.
   */
  constructor(
    service: ToldService,
    setting: ServiceSetting,
    host: string,
    isSeen: boolean,
    changed: () => void,
  ) {
    this.service = service
    this.setting = setting
    this.host = host
    this.changed = changed
    this.isSeen = isSeen
    const { http, https, command, heartbeat } = setting
    const path = https ?? http
    this.checks = [
      ...(path === undefined ? [] : [['http', this.page(https ? 'https' : 'http', path)] as const]),
      ...(command === undefined ? [] : [['command', this.run(command)] as const]),
    ]
    this.health = new ServiceHealth([
      ...this.checks.map(([kind]) => kind),
      ...(heartbeat === undefined ? [] : (['own'] as const)),
    ])
    if (isSeen) return
    // Do not connect: MySQL blocks a host that repeatedly connects without a handshake.
    if (command !== undefined || heartbeat !== undefined) this.port(true, '')
    else
      this.held = new HeldConnection(host, service.port, (isOpen, words) =>
        this.port(isOpen, words),
      )
  }

  /** The status to publish, or undefined while the service is up. */
  get unwell(): UnwellService | undefined {
    const now = monotonic()
    const { state, words } = this.health.standing(now)
    this.absentSince = this.health.isWell ? undefined : (this.absentSince ?? now)
    return state === 'up' ? undefined : { id: this.service.id, state, words }
  }

  /** Whether this service is draining and has the given host and port. */
  drainsAt(host: string, port: number): boolean {
    return this.health.drains && host === this.host && port === this.service.port
  }

  /** How long the service has been unhealthy, as observed by `unwell`. */
  absence(now: Millis): Millis {
    return now - (this.absentSince ?? now)
  }

  /**
   * Updates the port's state from the table. If all its sockets are new, the service has restarted.
   */
  look(listeners: PortTable): void {
    if (!this.isSeen) return
    const { host, sockets } = this
    const { port } = this.service
    const now = socketsAt(listeners, host, port)
    const isOpen = now.length > 0
    this.sockets = now
    if (isOpen && this.asking && !sockets.some((each) => now.includes(each))) {
      this.health.restarted(monotonic())
      this.ask()
      this.changed()
    }
    const elsewhere = isOpen ? [] : addressesAt(listeners, port)
    this.port(
      isOpen,
      elsewhere.length === 0
        ? `nothing is listening on port ${port}`
        : `listening only on ${elsewhere.join(' and ')}, not on its advertised address`,
    )
  }

  /** Applies a status from the service or an operator. */
  say(word: Word, words: string): void {
    if (word === 'draining' || word === 'resumed') this.health.drain(word === 'draining')
    else this.health.checked('own', word === 'up', words, monotonic())
    const { heartbeat } = this.setting
    if (heartbeat !== undefined && word === 'up') {
      clearTimeout(this.heartbeat)
      const late = (): void => this.say('failing', `no heartbeat for ${heartbeat} s`)
      this.heartbeat = setTimeout(late, heartbeat * 1000).unref()
    }
    this.changed()
  }

  close(): void {
    this.held?.close()
    this.asking?.abort()
    clearTimeout(this.heartbeat)
  }

  private port(isOpen: boolean, words: string): void {
    if (isOpen === (this.asking !== undefined) && (isOpen || words === this.portWords)) return
    this.portWords = words
    this.health.port(isOpen, words, monotonic())
    if (isOpen) this.ask()
    else {
      this.asking?.abort()
      this.asking = undefined
    }
    this.changed()
  }

  /** Starts checking the current process, and discards pending results for a previous one. */
  private ask(): void {
    this.asking?.abort()
    this.asking = new AbortController()
    for (const [kind, check] of this.checks) void this.repeat(kind, check, this.asking.signal)
  }

  private async repeat(kind: CheckKind, check: Check, signal: AbortSignal): Promise<void> {
    // A check that cannot start, for example without free file descriptors, counts as failed and
    // must not crash the agent.
    const { ok, words } = await check(signal).catch((error: unknown) => {
      return { ok: false, words: errorText(error) }
    })
    if (signal.aborted) return
    this.health.checked(kind, ok, words, monotonic())
    this.changed()
    const pause = ok ? (this.setting.every ?? 5) * 1000 : SOON
    sleep(pause, undefined, { signal, ref: false }).then(
      () => void this.repeat(kind, check, signal),
      () => undefined,
    )
  }

  /** The check module is imported lazily, because most services have no check. */
  private page(scheme: 'http' | 'https', path: string): Check {
    const host = this.host.includes(':') ? `[${this.host}]` : this.host
    const place = path.startsWith(':') ? path : `:${this.service.port}${path}`
    return async (signal) => {
      const { checkHttp } = await import('./check.js')
      // API clients may not trigger requests to other hosts, and the address may have moved since
      // registration.
      if (this.isAsked && !isHere(this.host))
        return {
          ok: false,
          words: `HTTP check skipped: ${this.host} is no longer an address of this host`,
        }
      return checkHttp(`${scheme}://${host}${place}`, PATIENCE, signal)
    }
  }

  private run(command: string): Check {
    return async (signal) => (await import('./check.js')).checkCommand(command, PATIENCE, signal)
  }
}
