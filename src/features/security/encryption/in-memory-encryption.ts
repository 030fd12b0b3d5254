/**
 * Encryption for a gossip-only member, whose keyring exists only in memory. The member gossips its
 * key labels and follows the agents' online key rotation, so it neither blocks a rotation nor is cut
 * off by one.
 */
import { ENCRYPTION_METADATA_KEY } from '../../../base/metadata-keys.ts'
import { formatKeyLabel, type Keyring, type Mode } from '../../../agent/keys/keyring.ts'
import { formatEncryptionState } from '../../../reports/metadata/encryption-metadata.ts'
import type {
  MemberEncryption,
  MemberEncryptionHost,
} from '../../../membership/running-membership.ts'
import { checkCipherAvailable } from './cipher.ts'
import { KeyRotation } from './key-rotation.ts'
import { KeyringCipher } from './keyring-cipher.ts'
import { renewSessionOnResume } from './session-renewal.ts'
import {
  REJECTION_DESCRIPTIONS,
  TrafficRejections,
  type PeerRejections,
} from './traffic-rejections.ts'
import type { Counter } from '../../../agent/system/counter.ts'
import type { Scope } from '../../../agent/system/scope.ts'

export class InMemoryEncryption implements MemberEncryption {
  readonly cipher: KeyringCipher
  private readonly mode: Mode
  private readonly scope: Scope
  private readonly rejections: TrafficRejections
  private keyring: Keyring
  private host: MemberEncryptionHost | undefined
  private rotation: KeyRotation | undefined

  constructor(scope: Scope, cluster: string, keyring: Keyring) {
    this.scope = scope
    this.keyring = keyring
    this.mode = keyring.mode ?? 'require'
    if (this.mode !== 'off') checkCipherAvailable()
    this.rejections = new TrafficRejections(scope, (report) => this.warnOfRejections(report))
    this.cipher = new KeyringCipher(cluster, keyring, this.mode, this.rejections)
    renewSessionOnResume(scope, this.cipher)
  }

  get counters(): readonly Counter[] {
    return this.rejections.counters
  }

  start(host: MemberEncryptionHost): void {
    this.host = host
    this.publishKeyLabels()
    this.rotation = new KeyRotation(this.scope, {
      keyring: () => this.keyring,
      view: host.view,
      publish: host.publish,
      // Without the ring's member list, this member takes a step only after an agent has.
      ring: () => undefined,
      write: (keys) => {
        this.setKeys(keys)
        return Promise.resolve()
      },
    })
  }

  handleMemberChange(): void {
    this.rotation?.scheduleStep()
  }

  private setKeys(keys: Keyring['keys']): void {
    this.keyring = { ...this.keyring, keys }
    this.cipher.setKeyring(this.keyring, this.mode)
    this.publishKeyLabels()
  }

  private publishKeyLabels(): void {
    const state = { mode: this.mode, keys: this.keyring.keys.map(formatKeyLabel) }
    this.host?.publish(ENCRYPTION_METADATA_KEY, Buffer.from(formatEncryptionState(state)))
  }

  private warnOfRejections(report: readonly PeerRejections[]): void {
    for (const { from, reason } of report) {
      // Harmless: a member that took over a dead member's address probes that address.
      if (reason === 'reflected') continue
      const message = `Rejected traffic from ${from}: ${REJECTION_DESCRIPTIONS[reason]}.`
      this.host?.warn({ code: 'traffic.rejected', message })
    }
  }
}
