/**
 * The services that run beside this agent, or in its program: has them watched, and tells the whole cluster what there is
 * and how it is. docs/services.md says what users can count on.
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

/** Between two looks at the ports of this host. */
const LOOK: Millis = 100
/**
 * Between two tellings of which only the last words of checks differ, at first and at most. It doubles each time: some
 * have the time in them, and gossip carries each to all nodes.
 */
const [WORDS_AGAIN, WORDS_MOST]: readonly [Millis, Millis] = [250, 60_000]
/** One that is starting for longer is named by the doctor: after a reboot a database may never come up. */
const START: Millis = 60_000
/** Most letters of a check's words in a finding: a page may be a whole document. */
const FINDING_WORDS = 100

export interface ServicesHost {
  /** Where others reach the agent: a service without a host is there. */
  address(): Address
  /** The setting `factQuota`. */
  quota(): number
  publish(key: string, value: Uint8Array | null): void
  /** Whether an instance of a service is up beside any agent. */
  isUp(name: string): boolean
  readonly findings: Findings
}

/** The services of all agents, and those of this one, for requests about them. */
export interface ServiceSources {
  readonly known: Pick<
    Catalogue,
    'all' | 'named' | 'self' | 'hostOf' | 'version' | 'changed' | 'acquainted'
  >
  readonly own: Pick<Services, 'add' | 'remove' | 'say'>
}

export class Services {
  private readonly host: ServicesHost
  /** By id; at most SERVICES_MAX. */
  private readonly watched = new Map<string, WatchedService>()
  private readonly listeners = new ListeningPorts()
  /** What all have been looked up in. */
  private looked: PortTable | undefined
  private timer: NodeJS.Timeout | undefined
  /** Resolves once the others have heard that all end. */
  private heard: Promise<void> | undefined
  /** The health that was told last, as JSON with and without words. */
  private told = { whole: '[]', states: '[]' }
  /** From when on other words alone are told. */
  private words = { from: 0, pause: WORDS_AGAIN }
  /** Undefined where the agent keeps nothing. */
  private kept: KeptServices | undefined
  /** As it was told last, words included; at most SERVICES_MAX. */
  private unwell: readonly UnwellService[] = []
  private closed = false

  constructor(host: ServicesHost) {
    this.host = host
  }

  /** Tells again of those that requests told an earlier run of, unless the settings name them now, and keeps later ones. */
  resume(kept: KeptServices, warn: (text: string) => void): void {
    for (const [id, setting] of kept.read())
      try {
        // Its address may come to this host later, as one that keepalived moves.
        if (!this.watched.has(id)) this.watch(id, setting, false)
      } catch (error) {
        warn(`Cannot restore the registration of service ${id}: ${errorText(error)}`)
      }
    this.kept = kept
    this.keep()
  }

  /**
   * Tells of a service from now on, in place of one with the same id.
   *
   * @param isOwn whether the agent was started with it, or its program tells of it: no request may have pages of other hosts read
   * @throws {OperatorError} where there is no room for it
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

  /** Where a service is reached. */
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
      // What was seen of it still holds: a database with another role goes on.
      before.service = service
      before.setting = setting
      before.isAsked = !isOwn
      // Its next process may register before it listens.
      if (setting.forget !== undefined) before.absentSince = undefined
      return this.tellServices()
    }
    const reached = this.hostOf(setting)
    // A drain outlasts other checks, as Patroni has them for each role, and ends with the process.
    if (before?.drainsAt(reached, port)) this.lookUp(this.listeners.lookAnew(monotonic()))
    const drains = before?.drainsAt(reached, port) === true
    before?.close()
    // The kernel knows no names.
    const listeners =
      isHere(reached) && isIP(reached) !== 0 ? this.listeners.look(monotonic()) : undefined
    const isSeen = listeners !== undefined
    const watched = new WatchedService(service, setting, reached, isSeen, () => this.tellHealth())
    watched.isAsked = !isOwn
    this.watched.set(id, watched)
    if (drains) watched.say('draining', '')
    if (listeners !== undefined) watched.look(listeners)
    // Its state is told before it, so nobody takes it for up before it is.
    this.tellHealth()
    this.tellServices()
    this.timer ??= setInterval(() => this.look(), LOOK).unref()
  }

  /** @returns whether there was such a service */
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

  /** What a service says of itself, or an operator of it. @returns whether there is such a service */
  say(id: string, word: Word, words: string): boolean {
    const watched = this.watched.get(id)
    if (watched === undefined) return false
    // An end holds for the process that listens now: if that were seen only later, it would count as the next one.
    const isEnd = word === 'draining' || (word === 'failing' && watched.unwell === undefined)
    if (isEnd && !this.closed) this.lookUp(this.listeners.lookAnew(monotonic()))
    watched.say(word, words)
    return true
  }

  /** All are about to end. Resolves once the others have heard of it. */
  drain(): Promise<void> {
    if (this.heard !== undefined) return this.heard
    const isAsked = [...this.watched.values()].some(({ unwell }) => unwell === undefined)
    this.heard = isAsked ? sleep(HEARD) : Promise.resolve()
    this.tellHealth()
    return this.heard
  }

  /** Resolves once the disk has what is kept. */
  async close(): Promise<void> {
    this.closed = true
    clearInterval(this.timer)
    this.listeners.close()
    for (const watched of this.watched.values()) watched.close()
    // The disk may take by now what it has refused.
    this.keep()
    await this.kept?.written
  }

  /** Bytes for what the services are, and as many for the words of their checks: no end may go untold for want of room. */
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
    // One that came and went is up again after a while.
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
    // Also one that was started again, or is new, ends with its agent.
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

  /** While another instance is up, it can wait for the morning. */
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
  // The cut may have parted a surrogate pair.
  return `${words.slice(0, FINDING_WORDS).replace(/\p{Cs}$/u, '')}…`
}

/** What decides how it is watched. */
function watchOf({ port, host, http, https, command, heartbeat, every }: ServiceSetting): unknown {
  return { port, host, http, https, command, heartbeat, every }
}
