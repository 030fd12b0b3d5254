/**
 * Manages a running agent's keys: watches the keyring file, updates the cipher, and gossips the
 * encryption mode and key labels. Imported only if the agent has a key.
 */
import {
  ENCRYPTION_METADATA_KEY,
  NEXT_KEY_METADATA_KEY,
  type ReservedKey,
} from '../../../base/metadata-keys.ts'
import { splitAddress } from '../../../base/address.ts'
import type { Address, Millis } from '../../../base/machine.ts'
import { createFinding, describeFinding } from '../../../reports/finding.ts'
import type { KeyMismatch } from '../../../reports/findings/security-findings.ts'
import {
  areKeyringsIncompatible,
  formatEncryptionState,
  findEncryptionState,
  type EncryptionState,
} from '../../../reports/metadata/encryption-metadata.ts'
import type { Counter } from '../../../agent/system/counter.ts'
import { monotonic } from '../../../agent/system/clock.ts'
import type { Configuration } from '../../../agent/configuration/configuration.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { MemberView } from '../../../gossip/view.ts'
import { isExpectedBack } from '../../../gossip/role.ts'
import { errorMessage } from '../../../base/text/error-details.ts'
import type { OperatorError } from '../../../agent/failure.ts'
import { LastingConditions } from '../../../agent/events/lasting-conditions.ts'
import type { Log } from '../../../agent/events/log.ts'
import { isLivePeer, isFixedPeer } from '../../../agent/health/readiness.ts'
import { checkCipherAvailable } from './cipher.ts'
import { KeyringCipher } from './keyring-cipher.ts'
import { KeyRotation } from './key-rotation.ts'
import { renewSessionOnResume } from './session-renewal.ts'
import { watchKeyring, openKeyring, writeKeyring } from '../../../agent/disk/keyring-file.ts'
import { openLoopbackKey } from '../../../agent/disk/loopback-key.ts'
import { formatKeyLabel, type Keyring, type Mode } from '../../../agent/keys/keyring.ts'
import {
  REJECTION_DESCRIPTIONS,
  TrafficRejections,
  type TrafficRejectionReason,
  type PeerRejections,
} from './traffic-rejections.ts'
import { MismatchSenders } from './mismatch-senders.ts'
import type { Scope } from '../../../agent/system/scope.ts'
import type { Host, KeyProbeResult, TransportEncryption } from '../../../agent/feature.ts'
import { getConfiguredRole } from '../../../node/configured-role.ts'

type EncryptionSettings = Pick<Configuration, 'keyring' | 'encryption' | 'cluster'> & {
  /** Whether the agent manages the keyring itself, and so may rewrite it. */
  readonly isManaged?: boolean
}

/** The kinds of rejected traffic which show that a peer has other keys. */
const MISMATCH_BY_REJECTION: Partial<Record<TrafficRejectionReason, KeyMismatch['problem']>> = {
  unknownKey: 'unknown-key',
  foreign: 'different-key',
  'tunnel.denied': 'lacks-key',
  plain: 'unencrypted',
}
const HANDSHAKE_TIMEOUT_MS: Millis = 5000
/** Delay before retrying seeds that reject this node's key. */
const SEED_RETRY_DELAY_MS: Millis = 2000
/**
 * Older rejections produce no finding: reports come once a minute, and the keys may have been fixed
 * since.
 */
const MAX_REJECTION_AGE_MS: Millis = 30_000
const LIVENESS_EVENTS = ['member.up', 'member.down', 'member.left']
/** Limit on the addresses in one finding. */
const MAX_REPORTED_PEERS = 3

export class Encryption implements TransportEncryption {
  readonly cipher: KeyringCipher
  private readonly settings: EncryptionSettings
  private readonly log: Log['say']
  private readonly scope: Scope
  private readonly rejections: TrafficRejections
  private readonly lastingRejections: LastingConditions
  /** Reads the keyring file now, without waiting for the file watcher. */
  readonly reloadKeyring: () => Promise<void>
  private keyring: Keyring
  /**
   * A keyring from the file that is not applied yet, because it would cut this agent off from its
   * peers.
   */
  private pendingKeyring: Keyring | undefined
  /** Undefined until the agent starts. */
  private host: Host | undefined
  /**
   * Rejections during startup, kept because peers may take long to retry. Bounded by one report.
   */
  private startupRejections: readonly PeerRejections[] = []
  /** Key mismatches by peer address, from the last report. Bounded by its size. */
  private readonly mismatches = new Map<Address, KeyMismatch>()
  private readonly senders = new MismatchSenders()
  private rotation: KeyRotation | undefined
  private isProbingSeed = false

  private constructor(
    scope: Scope,
    settings: EncryptionSettings,
    keyring: Keyring,
    log: Log['say'],
  ) {
    this.scope = scope
    this.rejections = new TrafficRejections(scope, (report) => this.reportRejections(report))
    this.settings = settings
    this.keyring = keyring
    this.log = log
    this.lastingRejections = new LastingConditions(scope, log)
    const mode = this.getEffectiveMode(keyring)
    if (mode !== 'off') checkCipherAvailable()
    this.cipher = new KeyringCipher(settings.cluster, keyring, mode, this.rejections)
    this.reloadKeyring =
      settings.keyring === ''
        ? () => Promise.resolve()
        : watchKeyring(scope, settings.keyring, {
            onRead: (read) => this.handleKeyringRead(read),
            onError: (error) => this.handleKeyringError(error),
          })
    renewSessionOnResume(scope, this.cipher)
  }

  /**
   * Opens the keyring file or, without one, the loopback key.
   *
   * @throws {OperatorError} keyring.missing, keyring.open, keyring.unreadable, keyring.damaged or
   *   cipher.unavailable
   */
  static async open(
    scope: Scope,
    settings: EncryptionSettings,
    log: Log['say'],
  ): Promise<Encryption> {
    const file = settings.keyring
    const keyring = await (file === '' ? openLoopbackKey(scope) : openKeyring(file))
    return new Encryption(scope, settings, keyring, log)
  }

  start(host: Host): void {
    this.host = host
    this.publishStatus()
    if (this.startupRejections.length > 0) this.updateMismatches(this.startupRejections, host)
    if (this.settings.isManaged === true)
      this.rotation = new KeyRotation(this.scope, {
        keyring: () => this.keyring,
        view: () => host.node.view(monotonic()),
        ring: () => host.node.record?.record.members.map(({ hostId }) => hostId),
        publish: (key, value) => this.publish(key, value),
        write: (keys) => this.storeKeys(keys),
      })
    host.subscribe(({ event, hostId }) => {
      if (event === 'member.up') this.clearMismatch(hostId, host)
      if (this.mismatches.size > 0 && LIVENESS_EVENTS.includes(event)) this.updateMismatchFinding()
      if (this.pendingKeyring !== undefined && event.startsWith('member.'))
        this.deferKeyring(this.pendingKeyring)
      if (event.startsWith('member.') || event === 'ring.changed') this.rotation?.scheduleStep()
    })
  }

  /**
   * Resolves when a seed accepts this node's key, or none rejects it. Otherwise a joining node with
   * an outdated keyring would conclude that no cluster exists and bootstrap a second one.
   *
   * @returns whether the key was rejected at first
   */
  async waitUntilKeyAccepted(seeds: readonly Address[]): Promise<boolean> {
    for (let wasRejected = false; ; wasRejected = true) {
      const results = await this.probeSeeds(seeds)
      if (results.includes('accepted') || !results.includes('rejected')) return wasRejected
      if (!(await this.scope.sleep(SEED_RETRY_DELAY_MS))) return true
    }
  }

  /** Returns for each seed whether it has this node's key, or undefined if it does not respond. */
  probeSeeds(seeds: readonly Address[]): Promise<KeyProbeResult[]> {
    const addresses = seeds.flatMap((seed) => splitAddress(seed) ?? [])
    return Promise.all(addresses.map((to) => this.cipher.probeKey(to, HANDSHAKE_TIMEOUT_MS)))
  }

  /**
   * Returns whether an unresponsive seed rejects this node's key. If it does, keeps retrying until
   * that ends, which keeps the finding active. Concurrent calls for other seeds assume the same
   * cause.
   */
  async waitIfRejectedBy(seed: Address): Promise<boolean> {
    if (this.isProbingSeed) return true
    this.isProbingSeed = true
    const wasRejected = await this.waitUntilKeyAccepted([seed])
    this.isProbingSeed = false
    return wasRejected
  }

  get counters(): readonly Counter[] {
    return this.rejections.counters
  }

  private getEffectiveMode({ mode }: Keyring): Mode {
    const { encryption } = this.settings
    return encryption === 'auto' ? (mode ?? 'require') : encryption
  }

  private describeKeyring(keyring: Keyring): EncryptionState {
    return { mode: this.getEffectiveMode(keyring), keys: keyring.keys.map(formatKeyLabel) }
  }

  /**
   * Successive keyrings of a rotation share a key. One that shares none may belong to another
   * cluster or be a mistake.
   */
  private handleKeyringRead(keyring: Keyring): void {
    const isShared = keyring.keys.some(({ bytes }) =>
      this.keyring.keys.some((key) => key.bytes.equals(bytes)),
    )
    if (isShared) this.applyKeyring(keyring)
    else this.deferKeyring(keyring)
  }

  /**
   * Keeps the current keys while the new ones would cut off some peer. If the file was replaced on
   * every host, all switch together: the first agent to see that every peer has the new key pending
   * switches, and the others follow when they receive its traffic.
   */
  private deferKeyring(keyring: Keyring): void {
    const next = formatKeyLabel(keyring.keys[0])
    const state = this.describeKeyring(keyring)
    const isReady = ({ facts }: MemberView): boolean =>
      !areKeyringsIncompatible(state, findEncryptionState(facts)) ||
      facts.some(
        ({ key, value }) => key === NEXT_KEY_METADATA_KEY && Buffer.from(value).toString() === next,
      )
    const { members = [] } = this.host?.node.view(monotonic()) ?? {}
    if (members.filter(isLivePeer).every(isReady)) return this.applyKeyring(keyring)
    if (this.pendingKeyring === undefined || formatKeyLabel(this.pendingKeyring.keys[0]) !== next)
      this.publish(NEXT_KEY_METADATA_KEY, Buffer.from(next))
    this.pendingKeyring = keyring
    this.cipher.onFirstUseOfKey(keyring.keys[0], () => this.applyKeyring(keyring))
    const error = `${this.settings.keyring} contains no key that the other nodes have`
    this.host?.findings.report(createFinding('keyring.refused', { error }))
  }

  private applyKeyring(keyring: Keyring): void {
    this.host?.findings.clear('keyring.refused')
    const wasPending = this.pendingKeyring !== undefined
    this.pendingKeyring = undefined
    if (wasPending) this.publish(NEXT_KEY_METADATA_KEY, null)
    const before = this.statusText
    this.keyring = keyring
    this.cipher.setKeyring(keyring, this.getEffectiveMode(keyring))
    this.rotation?.scheduleStep()
    if (this.statusText === before) return
    this.log('info', `Reloaded the keyring: encryption ${this.statusText}.`)
    // Mismatches with the previous keys no longer apply.
    this.mismatches.clear()
    this.updateMismatchFinding()
    this.publishStatus()
  }

  /** Reports a keyring that cannot be read; the former keys stay in use. */
  private handleKeyringError({ code, message, next: advice }: OperatorError): void {
    const steps = code === 'keyring.missing' ? undefined : [advice]
    const finding = createFinding('keyring.refused', { error: message }, steps)
    this.log('error', describeFinding(finding).text)
    this.host?.findings.report(finding)
  }

  private get statusText(): string {
    return formatEncryptionState(this.describeKeyring(this.keyring))
  }

  private publish(key: ReservedKey, value: Uint8Array | null): void {
    this.host?.publish(key, value)
    for (const state of this.host?.sources.features.states ?? []) state.onKeysChanged?.()
  }

  private publishStatus(): void {
    this.publish(ENCRYPTION_METADATA_KEY, Buffer.from(this.statusText))
  }

  /** Persists a step of the key rotation. A failed step is retried at the next membership event. */
  private async storeKeys(keys: Keyring['keys']): Promise<void> {
    try {
      await writeKeyring(this.settings.keyring, { keys, mode: this.keyring.mode })
      await this.reloadKeyring()
    } catch (error) {
      this.log('error', errorMessage(error))
    }
  }

  /**
   * Logs rejected traffic and updates the key mismatch finding, which clears at most 90 s after the
   * last rejection.
   */
  private reportRejections(rejections: readonly PeerRejections[]): void {
    for (const { from, reason, count } of rejections) {
      // Each connection has a port of its own.
      const source = splitAddress(from)?.host ?? from
      const condition = `Rejected a message from ${source}: ${REJECTION_DESCRIPTIONS[reason]}.`
      // Harmless: an agent that took over a dead member's address probes that address and receives
      // its own messages.
      const isNews = reason !== 'reflected' && this.lastingRejections.record(condition, count)
      this.log(
        isNews ? 'warn' : 'debug',
        `Rejected ${count} ${count === 1 ? 'message' : 'messages'} ` +
          `from ${from}. Latest reason: ${REJECTION_DESCRIPTIONS[reason]}.`,
      )
    }
    if (this.host === undefined) this.startupRejections = rejections
    else this.updateMismatches(rejections, this.host)
  }

  private updateMismatches(rejections: readonly PeerRejections[], host: Host): void {
    const since = monotonic() - MAX_REJECTION_AGE_MS
    const record = host.node.record?.record
    this.mismatches.clear()
    for (const { from, reason, keyId, lastAt } of rejections) {
      const problem = MISMATCH_BY_REJECTION[reason]
      if (problem === undefined || lastAt < since) continue
      const sender = this.senders.identify(from, host.node.view(monotonic()), record, lastAt)
      if (sender === undefined) continue
      // A rolling change of the encryption mode among members has its own finding.
      if (reason === 'plain' && record?.members.length !== 1) continue
      if (keyId !== undefined) host.emit('key.unknown', { address: from, key: keyId })
      this.mismatches.set(from, {
        address: from,
        sender,
        problem,
        ...(keyId !== undefined && { keyId }),
      })
    }
    this.updateMismatchFinding()
  }

  /** A member that is up again must have compatible keys. */
  private clearMismatch(hostId: HostId, host: Host): void {
    if (this.mismatches.size === 0) return
    const member = host.node.view(monotonic()).members.find((each) => each.hostId === hostId)
    if (member !== undefined && this.mismatches.delete(member.address)) this.updateMismatchFinding()
  }

  /**
   * Whether this is an application host that has lost all members to another key. It cannot tell
   * which key is right, but unlike a member it loses nothing by a restart.
   */
  private get isLockedOut(): boolean {
    const { host } = this
    if (host === undefined || isExpectedBack({ role: getConfiguredRole(host.configuration) }))
      return false
    const hasOtherKey = ({ sender, problem }: KeyMismatch): boolean =>
      sender === 'member' && problem !== 'unencrypted'
    return (
      [...this.mismatches.values()].some(hasOtherKey) &&
      !host.node.view(monotonic()).members.some(isFixedPeer)
    )
  }

  private updateMismatchFinding(): void {
    const findings = this.host?.findings
    if (this.mismatches.size > 0) {
      // An application host must not hide a member.
      const all = [...this.mismatches.values()]
      const others = all.filter(({ sender }) => sender !== 'application-host')
      const peers = (others.length > 0 ? others : all).slice(0, MAX_REPORTED_PEERS)
      const keySource = this.settings.isManaged === true ? 'join' : 'keyring'
      const evidence = { peers, ...(this.isLockedOut && ({ outdated: keySource } as const)) }
      findings?.report(createFinding('key.unknown', evidence))
      return
    }
    findings?.clear('key.unknown')
    // Reset the report timer, so that a remaining mismatch is reported within a second instead of a
    // minute.
    this.rejections.resetReport()
  }
}
