/** One service, with all that watches it: its port, its checks, and what it says of itself. */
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

/** Between two checks while the last one failed, and before the first passes. */
const SOON: Millis = 500
/** Longest that a check may take. */
const PATIENCE: Millis = 5000

type Check = (signal: AbortSignal) => Promise<CheckResult>

/** What a service or an operator may say of it; `resumed` takes back `draining`. */
export type Word = 'up' | 'failing' | 'draining' | 'resumed'

export class WatchedService {
  /** Its tags and texts may be replaced while it is watched. */
  service: ToldService
  setting: ServiceSetting
  /** Whether a request told of it, and not whoever started the agent, or its program. */
  isAsked = false
  private readonly isSeen: boolean
  /** Since when it does not work; undefined: `unwell` begins to count anew. */
  absentSince: Millis | undefined
  private readonly health: ServiceHealth
  private readonly host: string
  /** Told when it may stand otherwise than before. */
  private readonly changed: () => void
  private readonly held: HeldConnection | undefined
  /** At most one of each kind. */
  private readonly checks: readonly (readonly [CheckKind, Check])[]
  /** Ends the checks; undefined while nobody listens, for then there is nobody to ask. */
  private asking: AbortController | undefined
  private portWords: string | undefined
  /** Those that listen at its port, bounded by the system. */
  private sockets: readonly string[] = []
  private heartbeat: NodeJS.Timeout | undefined

  /**
   * @param host where it is reached
   * @param isSeen whether `look` is called again and again; otherwise a connection says whether the service lives,
   *   unless a command or a heartbeat does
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
    // MySQL shuts a host out that connects again and again without a word.
    if (command !== undefined || heartbeat !== undefined) this.port(true, '')
    else
      this.held = new HeldConnection(host, service.port, (isOpen, words) =>
        this.port(isOpen, words),
      )
  }

  /** What others are told of it; undefined while it is up. */
  get unwell(): UnwellService | undefined {
    const now = monotonic()
    const { state, words } = this.health.standing(now)
    this.absentSince = this.health.isWell ? undefined : (this.absentSince ?? now)
    return state === 'up' ? undefined : { id: this.service.id, state, words }
  }

  /** Whether what listens at this place is this service, and drains. */
  drainsAt(host: string, port: number): boolean {
    return this.health.drains && host === this.host && port === this.service.port
  }

  /** For how long `unwell` has found that it does not work. */
  absence(now: Millis): Millis {
    return now - (this.absentSince ?? now)
  }

  /** Looks whether somebody listens at its port. */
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

  /** What the service says of itself, or an operator of it. */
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

  /** Begins to ask the process that listens now. Answers of a former one count no more. */
  private ask(): void {
    this.asking?.abort()
    this.asking = new AbortController()
    for (const [kind, check] of this.checks) void this.repeat(kind, check, this.asking.signal)
  }

  private async repeat(kind: CheckKind, check: Check, signal: AbortSignal): Promise<void> {
    // A check that cannot begin, as without files to spare, fails: it must not end the agent.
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

  /** Loaded where it is used: most services have none. */
  private page(scheme: 'http' | 'https', path: string): Check {
    const host = this.host.includes(':') ? `[${this.host}]` : this.host
    const place = path.startsWith(':') ? path : `:${this.service.port}${path}`
    return async (signal) => {
      const { checkHttp } = await import('./check.js')
      // No request may have pages of other hosts read, and an address may have moved since.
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
