/**
 * The keys of an agent while it runs: its file is watched, its shield follows, and what it does with
 * them is told to all. Loaded only where a keyring was given.
 */
import { setTimeout as sleep } from 'node:timers/promises'
import { splitAddress } from '../../base/address.js'
import type { Address, Millis } from '../../base/machine.js'
import {
  createFinding,
  describeFinding,
  type Finding,
  type FindingCode,
} from '../../cluster/reports/finding.js'
import type { KeyMismatch } from '../../cluster/reports/findings/security-findings.js'
import {
  areDeaf,
  ENCRYPTION_FACT,
  encryptionFactText,
  encryptionIn,
  type EncryptionSaid,
} from '../../cluster/reports/encryption-fact.js'
import type { Counter } from '../system/counter.js'
import { monotonic } from '../system/clock.js'
import type { Configuration } from '../configuration/configuration.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import type { Announcement } from '../events/saying.js'
import { errorText } from '../../base/thrown.js'
import type { OperatorError } from '../failure.js'
import type { Log } from '../events/log.js'
import { isPeer } from '../health/readiness.js'
import { KeyedShield } from './keyed-shield.js'
import { KeyExchange } from './key-exchange.js'
import { KeyringWatch, openKeyring, writeKeyring } from './keyring-file.js'
import { keyLabel, type Keyring, type Mode } from '../keys/keyring.js'
import {
  REASONS,
  REFUSAL_METRICS,
  REFUSALS,
  Refusals,
  type RefusedTraffic,
  type Refused,
} from './refusals.js'

type Given = Pick<Configuration, 'keyring' | 'encryption' | 'cluster'> & {
  /** Whether the agent keeps the keyring itself, and may change it. */
  readonly isOwn?: boolean
}

/** What encryption needs of the agent around it. */
export interface Surroundings {
  readonly findings: {
    tell(finding: Finding): void
    over(code: FindingCode): void
  }
  /** Tells all what this node does, and what it offers. */
  publish(key: string, value: Uint8Array | null): void
  view(): GossipView
  /** The members of the ring; undefined where this node knows none. */
  ring(): readonly HostId[] | undefined
  /** Every event of the agent, until it ends. */
  subscribe(then: (said: Announcement) => void): void
  /** Whether a member or a seed is there: others may send what they like. */
  isPeer(address: Address): boolean
  unknownKey(address: Address, key: number): void
}

/** The kinds of rejected traffic which show that a peer has other keys. */
const MISFITS: Partial<Record<RefusedTraffic, KeyMismatch['problem']>> = {
  unknownKey: 'unknown-key',
  foreign: 'different-key',
  'tunnel.denied': 'lacks-key',
  plain: 'unencrypted',
}
/** Longest wait for the handshake with a seed. */
const PATIENCE: Millis = 5000
/** Between two tries of seeds that refuse the key of this node. */
const AGAIN: Millis = 2000
/** Older refusals make no finding: they are reported once a minute, and the keys may have been mended since. */
const RECENT: Millis = 30_000
/** Most addresses named in one finding. */
const TOLD = 3
/** The fact of an agent that has a keyring without any key in use: the label of its first key. */
const NEXT_FACT = 'encryption.next'

/** The shields of this process, one for each agent. They share a listener: Node warns of more than ten. */
const shields = new Set<KeyedShield>()

/** A process is stopped before its memory is copied, and gets SIGCONT when it goes on, also from a copy. */
function renewAll(): void {
  for (const shield of shields) shield.renew()
}

export class Encryption {
  readonly shield: KeyedShield
  private readonly given: Given
  private readonly say: Log['say']
  private readonly refusals = new Refusals((refused) => this.tell(refused))
  private readonly watch: KeyringWatch
  private keyring: Keyring
  /** What the file has, where that would cut this agent off from those that it hears. */
  private held: Keyring | undefined
  private around: Surroundings | undefined
  /** What was refused while the agent started, which others may take long to repeat; at most those of one report. */
  private early: readonly Refused[] = []
  /** What is wrong with the keys of each peer, by its address, since the last report; at most those of one. */
  private readonly misfits = new Map<Address, KeyMismatch>()
  private exchange: KeyExchange | undefined
  private isAsking = false
  private closed = false

  private constructor(given: Given, keyring: Keyring, say: Log['say']) {
    this.given = given
    this.keyring = keyring
    this.say = say
    this.shield = new KeyedShield(given.cluster, keyring, this.modeOf(keyring), this.refusals)
    this.watch = new KeyringWatch(given.keyring, {
      read: (read) => this.read(read),
      failed: (error) => this.keep(error),
    })
    if (shields.size === 0) process.on('SIGCONT', renewAll)
    shields.add(this.shield)
  }

  /** @throws {OperatorError} keyring.missing, keyring.open, keyring.unreadable or keyring.damaged */
  static async open(given: Given, say: Log['say']): Promise<Encryption> {
    return new Encryption(given, await openKeyring(given.keyring), say)
  }

  begin(around: Surroundings): void {
    this.around = around
    this.publish()
    if (this.early.length > 0) this.find(this.early, around)
    around.subscribe(({ event, hostId }) => {
      if (event === 'member.up') this.fits(hostId, around)
      if (this.held !== undefined && event.startsWith('member.')) this.hold(this.held)
    })
    if (this.given.isOwn !== true) return
    const exchange = (this.exchange = new KeyExchange({
      ...around,
      keyring: () => this.keyring,
      write: (keys) => this.write(keys),
    }))
    around.subscribe(({ event }) => {
      if (event.startsWith('member.') || event === 'ring.changed') exchange.lookSoon()
    })
  }

  /** Reads the file now, and not only when it is seen to have changed. */
  look(): Promise<void> {
    return this.watch.look()
  }

  /**
   * Resolves once no seed refuses the key of this node, or one of them knows it. A newcomer with an
   * old keyring would else take the silence of a cluster for its absence, and found another one.
   *
   * @returns whether it was refused at first
   */
  async waitForWelcome(seeds: readonly Address[]): Promise<boolean> {
    for (let wasRefused = false; ; wasRefused = true) {
      const known = await this.knownTo(seeds)
      if (this.closed || known.includes(true) || !known.includes(false)) return wasRefused
      await sleep(AGAIN, undefined, { ref: false })
    }
  }

  /** Of each seed whether it knows the key of this node; undefined for one that does not answer. */
  knownTo(seeds: readonly Address[]): Promise<(boolean | undefined)[]> {
    const places = seeds.flatMap((seed) => splitAddress(seed) ?? [])
    return Promise.all(places.map((to) => this.shield.isKnownTo(to, PATIENCE)))
  }

  /**
   * Whether a silent seed refuses the key of this node. One that does is asked until it no longer
   * does, so that the finding lasts as long; of others that are silent meanwhile the same is assumed.
   */
  async isRefusedBy(seed: Address): Promise<boolean> {
    if (this.isAsking) return true
    this.isAsking = true
    const wasRefused = await this.waitForWelcome([seed])
    this.isAsking = false
    return wasRefused
  }

  get counters(): readonly Counter[] {
    return REASONS.map((why) => ({
      name: REFUSAL_METRICS[why],
      value: this.refusals.count(why),
    }))
  }

  close(): void {
    this.closed = true
    shields.delete(this.shield)
    if (shields.size === 0) process.off('SIGCONT', renewAll)
    this.watch.close()
    this.exchange?.close()
    this.refusals.close()
  }

  private modeOf({ mode }: Keyring): Mode {
    const { encryption } = this.given
    return encryption === 'auto' ? (mode ?? 'require') : encryption
  }

  private saidOf(keyring: Keyring): EncryptionSaid {
    return { mode: this.modeOf(keyring), keys: keyring.keys.map(keyLabel) }
  }

  /** Keyrings of a rotation share a key: one that does not is that of another cluster, or was made by mistake. */
  private read(keyring: Keyring): void {
    const isShared = keyring.keys.some(({ bytes }) =>
      this.keyring.keys.some((key) => key.bytes.equals(bytes)),
    )
    if (isShared) this.use(keyring)
    else this.hold(keyring)
  }

  /**
   * Goes on with the former keys as long as somebody is heard by them who would not be heard by the new ones. Where a file
   * was replaced on all hosts they change together: the first one that knows it of all begins, and the others hear it.
   */
  private hold(keyring: Keyring): void {
    const next = keyLabel(keyring.keys[0])
    const said = this.saidOf(keyring)
    const isReady = ({ facts }: MemberView): boolean =>
      !areDeaf(said, encryptionIn(facts)) ||
      facts.some(({ key, value }) => key === NEXT_FACT && Buffer.from(value).toString() === next)
    const { members = [] } = this.around?.view() ?? {}
    if (members.filter(isPeer).every(isReady)) return this.use(keyring)
    if (this.held === undefined || keyLabel(this.held.keys[0]) !== next)
      this.around?.publish(NEXT_FACT, Buffer.from(next))
    this.held = keyring
    this.shield.await(keyring.keys[0], () => this.use(keyring))
    const error = `${this.given.keyring} contains no key that the other nodes have`
    this.around?.findings.tell(createFinding('keyring.refused', { error }))
  }

  private use(keyring: Keyring): void {
    this.around?.findings.over('keyring.refused')
    const wasHeld = this.held !== undefined
    this.held = undefined
    if (wasHeld) this.around?.publish(NEXT_FACT, null)
    const before = this.said
    this.keyring = keyring
    this.shield.use(keyring, this.modeOf(keyring))
    this.exchange?.lookSoon()
    if (this.said === before) return
    this.say('info', `Reloaded the keyring: encryption ${this.said}.`)
    // What was refused by the former keys says nothing of these.
    this.misfits.clear()
    this.judge()
    this.publish()
  }

  /** Reports a keyring that cannot be read; the former keys stay in use. */
  private keep({ code, message, next: mend }: OperatorError): void {
    const steps = code === 'keyring.missing' ? undefined : [mend]
    const finding = createFinding('keyring.refused', { error: message }, steps)
    this.say('error', describeFinding(finding).text)
    this.around?.findings.tell(finding)
  }

  private get said(): string {
    return encryptionFactText(this.saidOf(this.keyring))
  }

  private publish(): void {
    this.around?.publish(ENCRYPTION_FACT, Buffer.from(this.said))
  }

  /** The next step of an exchange; one that fails is tried again at the next sign of others. */
  private async write(keys: Keyring['keys']): Promise<void> {
    try {
      await writeKeyring(this.given.keyring, { keys, mode: this.keyring.mode })
      await this.look()
    } catch (error) {
      this.say('error', errorText(error))
    }
  }

  /** Peers whose keys do not fit are a finding, which ends at most 90 s after the last refusal. */
  private tell(refused: readonly Refused[]): void {
    for (const { from, why, times } of refused) {
      // An agent at the former address of a dead member knocks there, and hears itself.
      const level = why === 'reflected' ? 'debug' : 'warn'
      this.say(
        level,
        `Rejected ${times} ${times === 1 ? 'message' : 'messages'} ` +
          `from ${from}. Latest reason: ${REFUSALS[why]}.`,
      )
    }
    if (this.around === undefined) this.early = refused
    else this.find(refused, this.around)
  }

  private find(refused: readonly Refused[], around: Surroundings): void {
    const since = monotonic() - RECENT
    this.misfits.clear()
    for (const { from, why, key, at } of refused) {
      const problem = MISFITS[why]
      if (problem === undefined || at < since || !around.isPeer(from)) continue
      // Members that change their modes one after another are told of elsewhere.
      if (why === 'plain' && around.ring()?.length !== 1) continue
      if (key !== undefined) around.unknownKey(from, key)
      this.misfits.set(from, { address: from, problem, ...(key !== undefined && { keyId: key }) })
    }
    this.judge()
  }

  /** A member that is heard again has keys that fit: its host was mended. */
  private fits(hostId: HostId, around: Surroundings): void {
    if (this.misfits.size === 0) return
    const member = around.view().members.find((each) => each.hostId === hostId)
    if (member !== undefined && this.misfits.delete(member.address)) this.judge()
  }

  private judge(): void {
    const findings = this.around?.findings
    if (this.misfits.size > 0) {
      const peers = [...this.misfits.values()].slice(0, TOLD)
      findings?.tell(createFinding('key.unknown', { peers }))
      return
    }
    findings?.over('key.unknown')
    // Keys that still do not fit are reported within a second, and not within the minute.
    this.refusals.renew()
  }
}

/** `datagrams_refused_unknown_key`, `connections_refused_foreign`. */
