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
import type { Millis } from '../../base/machine.js'
import type { HostId } from '../../gossip/identity.js'
import type { GossipView, MemberView } from '../../gossip/view.js'
import { encryptionIn } from '../../cluster/reports/encryption-fact.js'
import { derived, KEY_BYTES, keyLabel, keyOf, type Key, type Keyring } from '../keys/keyring.js'

/**
 * The metadata entry that offers a key. Layout: ID of the wrapping key, ID of the offered key,
 * nonce, encrypted key, tag.
 */
export const OFFER_FACT = 'key.offer'

const CIPHER = 'aes-256-gcm'
/** Nonce and tag sizes of AES-GCM (RFC 5116, 5.2). */
const NONCE = 12
const TAG = 16
const OFFER = 2 + NONCE + KEY_BYTES + TAG

type Keys = Keyring['keys']

/** Delay from a change to the next step. Long enough to reload the keyring and notify peers. */
const PAUSE: Millis = 500

export interface Keeper {
  readonly keyring: () => Keyring
  readonly view: () => GossipView
  /** The ring's members, or undefined if this agent knows no ring. */
  readonly ring: () => readonly HostId[] | undefined
  readonly publish: (key: string, value: Uint8Array | null) => void
  readonly write: (keys: Keys) => Promise<void>
}

/** Runs this agent's rotation steps, each triggered by a change in keys or membership. */
export class KeyExchange {
  private readonly keeper: Keeper
  private timer: NodeJS.Timeout | undefined
  /** Serializes steps, because two at once would write the same file. */
  private looked: Promise<void> = Promise.resolve()
  private closed = false
  /** The key currently offered. */
  private offer: Key | null = null

  constructor(keeper: Keeper) {
    this.keeper = keeper
  }

  lookSoon(): void {
    this.timer ??= setTimeout(() => {
      // Cleared before the step runs, so that a change during its write schedules another step.
      this.timer = undefined
      const look = (): Promise<void> => this.look()
      // A failed step must not block later ones.
      this.looked = this.looked.then(look, look)
    }, PAUSE).unref()
  }

  close(): void {
    this.closed = true
    clearTimeout(this.timer)
  }

  private async look(): Promise<void> {
    // The agent may have stopped while this step waited for the previous one.
    if (this.closed) return
    const { keyring, view, ring, publish, write } = this.keeper
    const { keys: own } = keyring()
    const { keys, offer } = stepOf(own, view(), ring())
    if (offer !== this.offer) publish(OFFER_FACT, offer && offerBytes(offer, own[0]))
    this.offer = offer
    if (keys !== undefined) await write(keys)
  }
}

export interface KeyStep {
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
export function stepOf(
  own: Keys,
  { members, self }: Pick<GossipView, 'members' | 'self'>,
  ring: readonly HostId[] | undefined,
): KeyStep {
  const there = members.filter(({ gone, hostId }) => gone === null && hostId !== self)
  // Ignore an offer with the primary key's ID. IDs are unique in a keyring, and the primary may be
  // the only key that peers share.
  const offered = there
    .flatMap((member) => offerIn(member, own) ?? [])
    .filter(({ id }) => id !== own[0].id)
  const newest = [...own, ...offered].reduce((a, b) => (isNewer(b, a) ? b : a))
  const [seals, ...others] = own
  if (!own.some((key) => key.bytes.equals(newest.bytes))) {
    // Two agents may generate keys with the same ID concurrently. `isNewer` makes all agents choose
    // the same one.
    return { keys: [seals, ...others.filter(({ id }) => id !== newest.id), newest], offer: null }
  }
  const label = keyLabel(newest)
  const has: KeysTest = (keys) => keys.includes(label)
  const sealsSo: KeysTest = ([first]) => first === label
  const keepsOnly: KeysTest = (keys) => keys.length === 1 && has(keys)
  const met = there.map(keysSaid)
  const offer = met.every(has) ? null : newest
  const known = new Map(members.map((member) => [member.hostId, member]))
  const inRing = (ring ?? []).filter((id) => id !== self).map((id) => keysSaid(known.get(id)))
  const may = (all: KeysTest, ahead: KeysTest): boolean =>
    ring === undefined ? met.some(ahead) : [...met, ...inRing].every(all)
  const older = own.filter((key) => !key.bytes.equals(newest.bytes))
  if (!seals.bytes.equals(newest.bytes))
    return { keys: may(has, sealsSo) ? [newest, ...older] : undefined, offer }
  return { keys: older.length > 0 && may(sealsSo, keepsOnly) ? [newest] : undefined, offer }
}

/** Tests from an agent's key labels whether it has reached a stage of the rotation. */
type KeysTest = (keys: readonly string[]) => boolean

/** Empty for a member that this agent has not seen since it started. */
function keysSaid(member: Pick<MemberView, 'facts'> | undefined): readonly string[] {
  return encryptionIn(member?.facts ?? []).keys
}

function isNewer(a: Key, b: Key): boolean {
  return a.id === b.id ? Buffer.compare(a.bytes, b.bytes) > 0 : a.id > b.id
}

/** @param by the key that encrypts the offer */
export function offerBytes({ id, bytes }: Key, by: Key): Buffer {
  const nonce = randomBytes(NONCE)
  const cipher = createCipheriv(CIPHER, wrapping(by), nonce).setAAD(Buffer.of(by.id, id))
  const sealed = Buffer.concat([cipher.update(bytes), cipher.final()])
  return Buffer.concat([Buffer.of(by.id, id), nonce, sealed, cipher.getAuthTag()])
}

function offerIn({ facts }: Pick<MemberView, 'facts'>, own: Keys): Key | undefined {
  const value = facts.find(({ key }) => key === OFFER_FACT)?.value
  return value === undefined ? undefined : readOffer(value, own)
}

/** Returns undefined if the offer is malformed or none of the keys decrypts it. */
export function readOffer(value: Uint8Array, own: Keys): Key | undefined {
  const [by, id = 0] = value
  const key = own.find((each) => each.id === by)
  if (key === undefined || id === 0 || value.length !== OFFER) return undefined
  const [nonce, sealed, tag] = [
    value.subarray(2, 2 + NONCE),
    value.subarray(2 + NONCE, -TAG),
    value.subarray(-TAG),
  ]
  const cipher = createDecipheriv(CIPHER, wrapping(key), nonce, { authTagLength: TAG })
  cipher.setAAD(value.subarray(0, 2)).setAuthTag(tag)
  try {
    return keyOf(id, Buffer.concat([cipher.update(sealed), cipher.final()]))
  } catch {
    return undefined
  }
}

function wrapping({ bytes }: Key): Buffer {
  return derived(bytes, 'murmur offer 1')
}
