/**
 * Manages a running agent's keys: watches the keyring file, updates the cipher, and gossips the
 * encryption mode and key labels. Imported only if a keyring is configured.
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
  /** Whether the agent manages the keyring itself, and so may rewrite it. */
  readonly isOwn?: boolean
}

/** What encryption needs from the running agent. */
export interface Surroundings {
  readonly findings: {
    tell(finding: Finding): void
    over(code: FindingCode): void
  }
  /** Publishes a metadata entry of this node. */
  publish(key: string, value: Uint8Array | null): void
  view(): GossipView
  /** The ring's members, or undefined if this node knows no ring. */
  ring(): readonly HostId[] | undefined
  /** Subscribes to all events for the lifetime of the agent. */
  subscribe(then: (said: Announcement) => void): void
  /**
   * Whether the address belongs to a member or seed. Bad traffic from other addresses produces no
   * finding.
   */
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
const PATIENCE: Millis = 5000
/** Delay before retrying seeds that reject this node's key. */
const AGAIN: Millis = 2000
/**
 * Older rejections produce no finding: reports come once a minute, and the keys may have been fixed
 * since.
 */
const RECENT: Millis = 30_000
/** Limit on the addresses in one finding. */
const TOLD = 3
/**
 * Published while a new keyring is pending because it shares no key with the current one. The value
 * is the label of its first key.
 */
const NEXT_FACT = 'encryption.next'

/**
 * The ciphers of all agents in this process. They share one signal listener, because Node warns
 * about more than ten.
 */
const shields = new Set<KeyedShield>()

/**
 * A process that is restored from a memory snapshot receives SIGCONT. New sessions then prevent
 * nonce reuse.
 */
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
  /**
   * A keyring from the file that is not applied yet, because it would cut this agent off from its
   * peers.
   */
  private held: Keyring | undefined
  private around: Surroundings | undefined
  /**
   * Rejections during startup, kept because peers may take long to retry. Bounded by one report.
   */
  private early: readonly Refused[] = []
  /** Key mismatches by peer address, from the last report. Bounded by its size. */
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

  /** Reads the keyring file now, without waiting for the file watcher. */
  look(): Promise<void> {
    return this.watch.look()
  }

  /**
   * Resolves when a seed accepts this node's key, or none rejects it. Otherwise a joining node with
   * an outdated keyring would conclude that no cluster exists and bootstrap a second one.
   *
   * @returns whether the key was rejected at first
   */
  async waitForWelcome(seeds: readonly Address[]): Promise<boolean> {
    for (let wasRefused = false; ; wasRefused = true) {
      const known = await this.knownTo(seeds)
      if (this.closed || known.includes(true) || !known.includes(false)) return wasRefused
      await sleep(AGAIN, undefined, { ref: false })
    }
  }

  /** Returns for each seed whether it has this node's key, or undefined if it does not respond. */
  knownTo(seeds: readonly Address[]): Promise<(boolean | undefined)[]> {
    const places = seeds.flatMap((seed) => splitAddress(seed) ?? [])
    return Promise.all(places.map((to) => this.shield.isKnownTo(to, PATIENCE)))
  }

  /**
   * Returns whether an unresponsive seed rejects this node's key. If it does, keeps retrying until
   * that ends, which keeps the finding active. Concurrent calls for other seeds assume the same
   * cause.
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

  /**
   * Successive keyrings of a rotation share a key. One that shares none may belong to another
   * cluster or be a mistake.
   */
  private read(keyring: Keyring): void {
    const isShared = keyring.keys.some(({ bytes }) =>
      this.keyring.keys.some((key) => key.bytes.equals(bytes)),
    )
    if (isShared) this.use(keyring)
    else this.hold(keyring)
  }

  /**
   * Keeps the current keys while the new ones would cut off some peer. If the file was replaced on
   * every host, all switch together: the first agent to see that every peer has the new key pending
   * switches, and the others follow when they receive its traffic.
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
    // Mismatches with the previous keys no longer apply.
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

  /** Persists a step of the key exchange. A failed step is retried at the next membership event. */
  private async write(keys: Keyring['keys']): Promise<void> {
    try {
      await writeKeyring(this.given.keyring, { keys, mode: this.keyring.mode })
      await this.look()
    } catch (error) {
      this.say('error', errorText(error))
    }
  }

  /**
   * Logs rejected traffic and updates the key mismatch finding, which clears at most 90 s after the
   * last rejection.
   */
  private tell(refused: readonly Refused[]): void {
    for (const { from, why, times } of refused) {
      // Harmless: an agent that took over a dead member's address probes that address and receives
      // its own messages.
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
      // A rolling change of the encryption mode among members has its own finding.
      if (why === 'plain' && around.ring()?.length !== 1) continue
      if (key !== undefined) around.unknownKey(from, key)
      this.misfits.set(from, { address: from, problem, ...(key !== undefined && { keyId: key }) })
    }
    this.judge()
  }

  /** A member that is up again must have compatible keys. */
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
    // Reset the report timer, so that a remaining mismatch is reported within a second instead of a
    // minute.
    this.refusals.renew()
  }
}
