/**
 * Online key rotation. An agent with a key that its peers lack offers it through gossip, encrypted
 * with the current key. Each agent adds the new key, encrypts with it once all have it, and deletes
 * older keys once all encrypt with it.
 *
 * "All" includes every ring member, even one that is down, has left gossip, or has not been seen
 * since this agent started. Only keyrings that agents manage in their data directories are rotated
 * this way.
 */
import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import {
  KEY_OFFER_METADATA_KEY,
  findMetadataValue,
  type ReservedKey,
} from '../../../base/metadata-keys.ts'
import type { Millis } from '../../../base/machine.ts'
import { isFailedGossipOnly } from '../../../gossip/gossip-only.ts'
import type { HostId } from '../../../gossip/identity.ts'
import type { GossipView, MemberView } from '../../../gossip/view.ts'
import { findEncryptionState } from '../../../reports/metadata/encryption-metadata.ts'
import {
  deriveKey,
  KEY_BYTES,
  formatKeyLabel,
  createKey,
  type Key,
  type Keyring,
} from '../../../agent/keys/keyring.ts'
import type { Scope, Timer } from '../../../agent/system/scope.ts'

const CIPHER = 'aes-256-gcm'
/** Nonce and tag sizes of AES-GCM (RFC 5116, 5.2). */
const NONCE_BYTES = 12
const GCM_TAG_BYTES = 16
const OFFER_BYTES = 2 + NONCE_BYTES + KEY_BYTES + GCM_TAG_BYTES

type Keys = Keyring['keys']

/** Delay from a change to the next step. Long enough to reload the keyring and notify peers. */
const STEP_DELAY_MS: Millis = 500

export interface KeyRotationDeps {
  readonly keyring: () => Keyring
  readonly view: () => GossipView
  /** The ring's members, or undefined if this agent knows no ring. */
  readonly ring: () => readonly HostId[] | undefined
  readonly publish: (key: ReservedKey, value: Uint8Array | null) => void
  readonly write: (keys: Keys) => Promise<void>
}

/** Runs this agent's rotation steps, each triggered by a change in keys or membership. */
export class KeyRotation {
  private readonly deps: KeyRotationDeps
  private readonly stepTimer: Timer
  /** Serializes steps, because two at once would write the same file. */
  private lastStep: Promise<void> = Promise.resolve()
  /** The key currently offered. */
  private offer: Key | null = null

  constructor(scope: Scope, deps: KeyRotationDeps) {
    this.deps = deps
    // The agent may stop while a step waits for the previous one.
    const runStep = async (): Promise<void> => {
      if (!scope.isClosed) await this.runStep()
    }
    // A failed step must not block later ones.
    this.stepTimer = scope.timer(() => (this.lastStep = this.lastStep.then(runStep, runStep)))
  }

  scheduleStep(): void {
    this.stepTimer.start(STEP_DELAY_MS)
  }

  private async runStep(): Promise<void> {
    const { keyring, view, ring, publish, write } = this.deps
    const { keys: localKeys } = keyring()
    const { keys, offer } = computeRotationStep(localKeys, view(), ring())
    if (offer !== this.offer)
      publish(KEY_OFFER_METADATA_KEY, offer && encodeKeyOffer(offer, localKeys[0]))
    this.offer = offer
    if (keys !== undefined) await write(keys)
  }
}

export interface KeyRotationStep {
  /** The new contents of the keyring, or undefined for no change. */
  readonly keys: Keys | undefined
  /** The key to offer to peers, or null for none. */
  readonly offer: Key | null
}

/**
 * Computes an agent's next rotation step.
 *
 * @param ring the ring's members. Undefined for a joining node, which cannot know all members and
 *   so advances as soon as any peer has.
 */
export function computeRotationStep(
  localKeys: Keys,
  { members, self }: Pick<GossipView, 'members' | 'self'>,
  ring: readonly HostId[] | undefined,
): KeyRotationStep {
  const peers = members.filter(
    (member) => member.gone === null && member.hostId !== self && !isFailedGossipOnly(member),
  )
  // Ignore an offer with the primary key's ID. IDs are unique in a keyring, and the primary may be
  // the only key that peers share.
  const offered = peers
    .flatMap((member) => findKeyOffer(member, localKeys) ?? [])
    .filter(({ id }) => id !== localKeys[0].id)
  const newest = [...localKeys, ...offered].reduce((a, b) => (isNewer(b, a) ? b : a))
  const [primary, ...others] = localKeys
  if (!localKeys.some((key) => key.bytes.equals(newest.bytes))) {
    // Two agents may generate keys with the same ID concurrently. `isNewer` makes all agents choose
    // the same one.
    return { keys: [primary, ...others.filter(({ id }) => id !== newest.id), newest], offer: null }
  }
  const label = formatKeyLabel(newest)
  const hasNewest: KeyLabelsPredicate = (keys) => keys.includes(label)
  const encryptsWithNewest: KeyLabelsPredicate = ([first]) => first === label
  const hasOnlyNewest: KeyLabelsPredicate = (keys) => keys.length === 1 && hasNewest(keys)
  const peerKeys = peers.map(getAdvertisedKeys)
  const offer = peerKeys.every(hasNewest) ? null : newest
  const membersById = new Map(members.map((member) => [member.hostId, member]))
  const ringMemberKeys = (ring ?? [])
    .filter((id) => id !== self)
    .map((id) => getAdvertisedKeys(membersById.get(id)))
  const mayAdvance = (isReady: KeyLabelsPredicate, hasAdvanced: KeyLabelsPredicate): boolean =>
    ring === undefined
      ? peerKeys.some(hasAdvanced)
      : [...peerKeys, ...ringMemberKeys].every(isReady)
  const older = localKeys.filter((key) => !key.bytes.equals(newest.bytes))
  if (!primary.bytes.equals(newest.bytes))
    return {
      keys: mayAdvance(hasNewest, encryptsWithNewest) ? [newest, ...older] : undefined,
      offer,
    }
  return {
    keys: older.length > 0 && mayAdvance(encryptsWithNewest, hasOnlyNewest) ? [newest] : undefined,
    offer,
  }
}

/** Tests from an agent's key labels whether it has reached a stage of the rotation. */
type KeyLabelsPredicate = (keys: readonly string[]) => boolean

/** Empty for a member that this agent has not seen since it started. */
function getAdvertisedKeys(member: Pick<MemberView, 'facts'> | undefined): readonly string[] {
  return findEncryptionState(member?.facts ?? []).keys
}

function isNewer(a: Key, b: Key): boolean {
  return a.id === b.id ? Buffer.compare(a.bytes, b.bytes) > 0 : a.id > b.id
}

/** @param primary the key that encrypts the offer */
export function encodeKeyOffer({ id, bytes }: Key, primary: Key): Buffer {
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, deriveWrappingKey(primary), nonce).setAAD(
    Buffer.of(primary.id, id),
  )
  const ciphertext = Buffer.concat([cipher.update(bytes), cipher.final()])
  return Buffer.concat([Buffer.of(primary.id, id), nonce, ciphertext, cipher.getAuthTag()])
}

function findKeyOffer({ facts }: Pick<MemberView, 'facts'>, localKeys: Keys): Key | undefined {
  const value = findMetadataValue(facts, KEY_OFFER_METADATA_KEY)
  return value === undefined ? undefined : decodeKeyOffer(value, localKeys)
}

/** Returns undefined if the offer is malformed or none of the keys decrypts it. */
export function decodeKeyOffer(value: Uint8Array, localKeys: Keys): Key | undefined {
  const [wrappingKeyId, id = 0] = value
  const key = localKeys.find((each) => each.id === wrappingKeyId)
  if (key === undefined || id === 0 || value.length !== OFFER_BYTES) return undefined
  const nonce = value.subarray(2, 2 + NONCE_BYTES)
  const ciphertext = value.subarray(2 + NONCE_BYTES, -GCM_TAG_BYTES)
  const tag = value.subarray(-GCM_TAG_BYTES)
  const cipher = createDecipheriv(CIPHER, deriveWrappingKey(key), nonce, {
    authTagLength: GCM_TAG_BYTES,
  })
  cipher.setAAD(value.subarray(0, 2)).setAuthTag(tag)
  try {
    return createKey(id, Buffer.concat([cipher.update(ciphertext), cipher.final()]))
  } catch {
    return undefined
  }
}

function deriveWrappingKey({ bytes }: Key): Buffer {
  return deriveKey(bytes, 'murmur offer 1')
}
