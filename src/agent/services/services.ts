/**
 * The services registered with this agent: monitors them, and gossips their definitions and health
 * to the cluster. docs/services.md lists the guarantees.
 */
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { isDeepStrictEqual } from 'node:util'
import { createFinding } from '../../cluster/reports/finding.js'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import { msg, setting as agentSetting } from '../../base/message.js'
import { errorText } from '../../base/thrown.js'
import { utf8Length } from '../../base/utf8.js'
import {
  fit,
  HEARD,
  SERVICES_FACT,
  SERVICES_MAX,
  servicesBytes,
  TEXT_MAX,
  UNWELL_FACT,
  unwellBytes,
  type UnwellService,
} from '../../cluster/reports/service-facts.js'
import { VALUE_MAX } from '../../gossip/wire/claim.js'
import type { ServiceSetting } from '../configuration/service-text.js'
import { OperatorError } from '../failure.js'
import type { Findings } from '../health/own-findings.js'
import { isHere } from '../net/own-address.js'
import { monotonic } from '../system/clock.js'
import type { Catalogue } from './catalogue.js'
import type { KeptServices } from './kept-services.js'
import { ListeningPorts, type PortTable } from './listeners.js'
import { WatchedService, type Word } from './watched-service.js'

const LOOK: Millis = 100
/**
 * The backoff for health updates that change only a check's output. Some outputs contain the time,
 * and each update is gossiped to all nodes.
 */
const [WORDS_AGAIN, WORDS_MOST]: readonly [Millis, Millis] = [250, 60_000]
/**
 * A service that is still starting after this time is reported, for example a database that does
 * not come up after a reboot.
 */
const START: Millis = 60_000
/** An HTTP check's output can be a whole document. */
const FINDING_WORDS = 100

export interface ServicesHost {
  /** The agent's advertised address, whose host is the default for services. */
  address(): Address
  /** The setting `factQuota`. */
  quota(): number
  publish(key: string, value: Uint8Array | null): void
  /** Whether any instance of the service is up in the cluster. */
  isUp(name: string): boolean
  readonly findings: Findings
}

/** What request handlers need: the cluster's service catalogue, and this agent's own services. */
export interface ServiceSources {
  readonly known: Pick<
    Catalogue,
    'all' | 'named' | 'self' | 'hostOf' | 'version' | 'changed' | 'acquainted'
  >
  readonly own: Pick<Services, 'add' | 'remove' | 'say'>
}

export class Services {
  private readonly host: ServicesHost
  /** By ID. Bounded by `SERVICES_MAX`. */
  private readonly watched = new Map<string, WatchedService>()
  private readonly listeners = new ListeningPorts()
  /** The port table that was last applied to all services. */
  private looked: PortTable | undefined
  private timer: NodeJS.Timeout | undefined
  /** Set when all services are draining. Resolves once peers have had time to learn that. */
  private heard: Promise<void> | undefined
  /** The health last published, as JSON with and without the checks' output. */
  private told = { whole: '[]', states: '[]' }
  /** The earliest time for an update that changes only output, and the current backoff. */
  private words = { from: 0, pause: WORDS_AGAIN }
  /** Undefined for an ephemeral agent. */
  private kept: KeptServices | undefined
  /** As last published, including output. Bounded by `SERVICES_MAX`. */
  private unwell: readonly UnwellService[] = []
  private closed = false

  constructor(host: ServicesHost) {
    this.host = host
  }

  /**
   * Restores the API registrations of an earlier run, unless the settings now define the same IDs,
   * and persists later ones.
   */
  resume(kept: KeptServices, warn: (text: string) => void): void {
    for (const [id, setting] of kept.read())
      try {
        // Skip the check for a local host: the address may arrive later, for example through
        // keepalived.
        if (!this.watched.has(id)) this.watch(id, setting, false)
      } catch (error) {
        warn(`Cannot restore the registration of service ${id}: ${errorText(error)}`)
      }
    this.kept = kept
    this.keep()
  }

  /**
   * Registers a service, replacing any with the same ID.
   *
   * @param isOwn whether it comes from the settings or the embedding application. API clients may
   *   not set up HTTP checks of other hosts.
   * @throws {OperatorError} if the service is not allowed or exceeds the limits
   */
  add(id: string, setting: ServiceSetting, isOwn = false): void {
    if (this.closed) return
    const reached = this.hostOf(setting)
    if ((setting.http ?? setting.https) !== undefined && !isOwn && !isHere(reached))
      throw new OperatorError(
        'services.elsewhere',
        `An HTTP check of another host (${reached}) can only be configured at startup.`,
        msg`Register the service with the agent on its own host, or start this agent with
          ${agentSetting('service')}.`,
      )
    this.watch(id, setting, isOwn)
  }

  private hostOf({ host = '' }: ServiceSetting): string {
    return host || (splitAddress(this.host.address())?.host ?? '127.0.0.1')
  }

  private watch(id: string, setting: ServiceSetting, isOwn: boolean): void {
    const before = this.watched.get(id)
    const { name, port, host = '', tags = [], texts = {} } = setting
    const service = { id, name, host, port, tags, texts: Object.entries(texts) }
    const others = [...this.watched.values()].flatMap((each) =>
      each === before ? [] : [each.service],
    )
    if (utf8Length(id) > TEXT_MAX)
      throw new OperatorError(
        'services.id',
        `The ID of service ${name} has ${utf8Length(id)} bytes; the limit is ${TEXT_MAX}.`,
        'Use a shorter ID.',
      )
    if (!fit([...others, service], this.room))
      throw new OperatorError(
        'services.full',
        `Cannot register service ${id}: the limit per agent is ` +
          `${SERVICES_MAX} services and ${this.room / 1024} KiB.`,
        'Shorten the tags and metadata of services, or deregister unused ones.',
      )
    if (before !== undefined && isDeepStrictEqual(watchOf(before.setting), watchOf(setting))) {
      // Monitoring is unchanged, so keep the health state. A database that only changes its role
      // stays up.
      before.service = service
      before.setting = setting
      before.isAsked = !isOwn
      // Restart the deregistration timer, because the service's next process may register before it
      // listens.
      if (setting.forget !== undefined) before.absentSince = undefined
      return this.tellServices()
    }
    const reached = this.hostOf(setting)
    // A drain survives a change of checks, which Patroni makes for each role, and ends with the
    // process.
    if (before?.drainsAt(reached, port)) this.lookUp(this.listeners.lookAnew(monotonic()))
    const drains = before?.drainsAt(reached, port) === true
    before?.close()
    // The port table has only IP addresses, not host names.
    const listeners =
      isHere(reached) && isIP(reached) !== 0 ? this.listeners.look(monotonic()) : undefined
    const isSeen = listeners !== undefined
    const watched = new WatchedService(service, setting, reached, isSeen, () => this.tellHealth())
    watched.isAsked = !isOwn
    this.watched.set(id, watched)
    if (drains) watched.say('draining', '')
    if (listeners !== undefined) watched.look(listeners)
    // Publish the health first, so that peers never see the new service as up too early.
    this.tellHealth()
    this.tellServices()
    this.timer ??= setInterval(() => this.look(), LOOK).unref()
  }

  /** @returns whether the service existed */
  remove(id: string): boolean {
    this.watched.get(id)?.close()
    const wasThere = this.watched.delete(id)
    if (this.watched.size === 0) {
      clearInterval(this.timer)
      this.timer = undefined
      this.listeners.close()
    }
    this.tellServices()
    this.tellHealth()
    return wasThere
  }

  /**
   * Applies a status from the service or an operator.
   * @returns whether the service exists
   */
  say(id: string, word: Word, words: string): boolean {
    const watched = this.watched.get(id)
    if (watched === undefined) return false
    // Refresh the port table first, so that the status applies to the current process. If that
    // process were noticed later, it would count as a restart and clear the status.
    const isEnd = word === 'draining' || (word === 'failing' && watched.unwell === undefined)
    if (isEnd && !this.closed) this.lookUp(this.listeners.lookAnew(monotonic()))
    watched.say(word, words)
    return true
  }

  /** Marks all services as draining. Resolves once peers have had time to learn that. */
  drain(): Promise<void> {
    if (this.heard !== undefined) return this.heard
    const isAsked = [...this.watched.values()].some(({ unwell }) => unwell === undefined)
    this.heard = isAsked ? sleep(HEARD) : Promise.resolve()
    this.tellHealth()
    return this.heard
  }

  /** Resolves once the registrations are on disk. */
  async close(): Promise<void> {
    this.closed = true
    clearInterval(this.timer)
    this.listeners.close()
    for (const watched of this.watched.values()) watched.close()
    // Retries an earlier failed write.
    this.keep()
    await this.kept?.written
  }

  /**
   * Half of the metadata quota is for definitions and half for health, so that a failure can always
   * be published.
   */
  private get room(): number {
    return Math.min(VALUE_MAX, Math.floor(this.host.quota() / 1024) * 512)
  }

  private lookUp(listeners: PortTable | undefined): void {
    if (listeners === this.looked) return
    this.looked = listeners
    for (const watched of this.watched.values()) if (listeners) watched.look(listeners)
  }

  private look(): void {
    const now = monotonic()
    this.lookUp(this.listeners.look(now))
    if (this.told.whole === '[]') return
    for (const [id, watched] of this.watched)
      if (watched.absence(now) > (watched.setting.forget ?? Infinity) * 1000) this.remove(id)
    // A flapping service becomes up by the passage of time alone.
    this.tellHealth()
    this.tellDoctor(now)
  }

  private keep(): void {
    const asked = [...this.watched].filter(([, { isAsked }]) => isAsked)
    this.kept?.keep(asked.map(([id, { setting }]) => [id, setting]))
  }

  private tellServices(): void {
    this.host.publish(
      SERVICES_FACT,
      servicesBytes([...this.watched.values()].map(({ service }) => service)),
    )
    this.keep()
  }

  private tellHealth(): void {
    if (this.closed) return
    // While the agent stops, new and restarted services are draining too.
    const isEnding = this.heard !== undefined
    const unwell = [...this.watched.values()].flatMap((watched): UnwellService | [] =>
      isEnding ? { id: watched.service.id, state: 'draining', words: '' } : (watched.unwell ?? []),
    )
    const whole = JSON.stringify(unwell)
    if (whole === this.told.whole) return
    const states = JSON.stringify(unwell.map(({ id, state }) => [id, state]))
    const now = monotonic()
    const isSame = states === this.told.states
    if (isSame && now < this.words.from) return
    const pause = isSame ? Math.min(2 * this.words.pause, WORDS_MOST) : WORDS_AGAIN
    this.words = { from: now + pause, pause }
    this.told = { whole, states }
    const most = this.room / unwell.length
    const brief = unwell.map((each) => ({ ...each, words: each.words.slice(0, most) }))
    this.host.publish(UNWELL_FACT, unwellBytes(brief))
    this.unwell = unwell
    this.tellDoctor(now)
  }

  /**
   * The finding separately lists services without any healthy instance, since only those are
   * urgent.
   */
  private tellDoctor(now: Millis): void {
    const failing = this.unwell.flatMap(({ id, state, words }) => {
      const watched = this.watched.get(id)
      if (watched === undefined || state === 'draining') return []
      if (state === 'starting' && watched.absence(now) < START) return []
      return { id, name: watched.service.name, words }
    })
    if (failing.length === 0) return this.host.findings.over('service.failing')
    const lost = [...new Set(failing.map(({ name }) => name))].filter(
      (name) => !this.host.isUp(name),
    )
    this.host.findings.tell(
      createFinding('service.failing', {
        instances: failing.map(({ id }) => id),
        unavailable: lost,
        output: beginningOf(failing[0]?.words ?? ''),
      }),
    )
  }
}

function beginningOf(words: string): string {
  if (words.length <= FINDING_WORDS) return words
  // The cut may have split a surrogate pair.
  return `${words.slice(0, FINDING_WORDS).replace(/\p{Cs}$/u, '')}…`
}

/** Returns the settings that determine how a service is monitored. */
function watchOf({ port, host, http, https, command, heartbeat, every }: ServiceSetting): unknown {
  return { port, host, http, https, command, heartbeat, every }
}
