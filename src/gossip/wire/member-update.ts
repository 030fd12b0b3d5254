/**
 * The types and wire format of rumors: a state update about a known member (8 bytes plus 7 per
 * accuser), an introduction with a member's full identity, a metadata entry, and a metadata version
 * notice.
 */
import { at } from '../../base/assert.ts'
import { readAddress, writeAddress } from '../../base/address.ts'
import { Writer, type Reader } from '../../base/wire/bytes.ts'
import { toSharedKey } from '../../base/metadata-keys.ts'
import { fromReleasedPhi, toReleasedPhi, type Accusation } from '../accusation.ts'
import {
  hostIdFromWords,
  hostIdWords,
  createIdentity,
  MAX_NAME_BYTES,
  instanceIdFromWords,
  type Identity,
  type Incarnation,
  type InstanceId,
} from '../identity.ts'
import { DecodeCache } from './decode-cache.ts'
import { getStateCode, isGone, MEMBER_STATES, type MemberState } from '../precedence.ts'

/**
 * Exclusive upper bound for incarnations, generations and versions. Larger values are rejected as
 * malformed, so counters never overflow.
 */
export const WIRE_NUMBER_LIMIT = 2 ** 48

/** Enough accusers for every confirmation that can shorten a suspicion. */
export const MAX_ACCUSERS = 4

export const MAX_METADATA_VALUE_BYTES = 32768

/** The state of a member that the receiver already knows. */
export interface MemberUpdate {
  readonly kind: 'member-update'
  readonly about: InstanceId
  readonly state: MemberState
  readonly incarnation: Incarnation
  readonly accusers: readonly Accusation[]
}

/** A member's full identity and state, for receivers that may not know the member yet. */
export interface MemberIntroduction {
  readonly kind: 'introduction'
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: Incarnation
  /** Seconds since the member left or was banned; 0 in other states. */
  readonly age: number
}

export interface MetadataUpdate {
  readonly kind: 'metadata'
  readonly about: InstanceId
  /**
   * The version of the preceding entry. A receiver that has this version can apply the entry
   * without a gap.
   */
  readonly previousVersion: number
  readonly version: number
  readonly key: string
  /** Null if the entry was deleted. */
  readonly value: Uint8Array | null
}

/**
 * Announces a member's latest metadata version, so that receivers that are behind can fetch the
 * entries.
 */
export interface MetadataVersionNotice {
  readonly kind: 'version'
  readonly about: InstanceId
  readonly version: number
}

export type Rumor = MemberUpdate | MemberIntroduction | MetadataUpdate | MetadataVersionNotice

const NO_ACCUSERS: readonly Accusation[] = []

export function createMemberUpdate(
  about: InstanceId,
  state: MemberState,
  incarnation: Incarnation,
  accusers: readonly Accusation[] = NO_ACCUSERS,
): MemberUpdate {
  return { kind: 'member-update', about, state, incarnation, accusers }
}

/**
 * A rumor's first byte has its type in the top two bits and the member state in the lowest three.
 * The bits between hold the number of accusers, or the flag for a deleted metadata entry.
 */
const RUMOR_TYPE = {
  memberUpdate: 0x00,
  introduction: 0x40,
  metadata: 0x80,
  version: 0xc0,
} as const
const RUMOR_TYPE_MASK = 0xc0
const COUNT_SHIFT = 3
const LOW_MASK = 0x07
const DELETED_FLAG = 0x08

export function writeRumor(out: Writer, rumor: Rumor): void {
  switch (rumor.kind) {
    case 'member-update':
      return writeMemberUpdate(out, rumor)
    case 'introduction':
      return writeIntroduction(out, rumor)
    case 'metadata':
      return writeMetadataUpdate(out, rumor)
    case 'version':
      out.u8(RUMOR_TYPE.version)
      out.u48(rumor.about)
      return out.varint(rumor.version)
  }
}

export function writeMemberUpdate(out: Writer, update: Omit<MemberUpdate, 'kind'>): void {
  const count = update.accusers.length
  out.u8u48(
    RUMOR_TYPE.memberUpdate | (count << COUNT_SHIFT) | getStateCode(update.state),
    update.about,
  )
  out.varint(update.incarnation)
  for (let i = 0; i < count; i++) {
    const accusation = at(update.accusers, i)
    out.u48(accusation.by)
    out.u8(Math.min(255, Math.round(toReleasedPhi(accusation) * 10)))
  }
}

function writeIntroduction(out: Writer, rumor: MemberIntroduction): void {
  out.u8(RUMOR_TYPE.introduction | getStateCode(rumor.state))
  out.varint(rumor.incarnation)
  if (isGone(rumor.state)) out.varint(rumor.age)
  writeIdentity(out, rumor.identity)
}

function writeMetadataUpdate(out: Writer, rumor: MetadataUpdate): void {
  out.u8(rumor.value === null ? RUMOR_TYPE.metadata | DELETED_FLAG : RUMOR_TYPE.metadata)
  const offset = out.length
  out.u48(rumor.about)
  out.varint(rumor.previousVersion)
  out.varint(rumor.version)
  out.text(rumor.key, MAX_NAME_BYTES)
  if (rumor.value === null) return
  out.blob(rumor.value, MAX_METADATA_VALUE_BYTES)
  if (!out.full) metadataCache.add(out.viewFrom(offset))
}

/** Keyed by the end of the instance ID and the previous version, which tells its entries apart. */
const metadataCache = new DecodeCache((reader) => readMetadataUpdate(reader, false), 3)

/** Identities are immutable, so each is encoded only once. */
const encodedIdentities = new WeakMap<Identity, Uint8Array>()
/** The bytes from which each identity was decoded, kept to avoid re-encoding it. */
const receivedIdentityBytes = new WeakMap<Identity, Uint8Array>()
const scratch = new Writer(512)

const identityCache = new DecodeCache(readUncachedIdentity, 0)

export function writeIdentity(out: Writer, identity: Identity): void {
  out.raw(encodedIdentities.get(identity) ?? encodeAndCacheIdentity(identity))
}

function encodeAndCacheIdentity(identity: Identity): Uint8Array {
  const receivedBytes = receivedIdentityBytes.get(identity)
  const bytes = receivedBytes ?? encodeIdentity(identity)
  encodedIdentities.set(identity, bytes)
  const equivalent = identityCache.add(bytes, receivedBytes && identity)
  if (equivalent !== undefined) encodedIdentities.set(equivalent, bytes)
  return bytes
}

function encodeIdentity(identity: Identity): Uint8Array {
  const out = scratch
  out.reset()
  for (const word of hostIdWords(identity.hostId)) out.u32(word)
  out.varint(identity.generation)
  writeAddress(out, identity.address)
  out.text(identity.name, MAX_NAME_BYTES)
  out.text(identity.dc, MAX_NAME_BYTES)
  out.text(identity.rack, MAX_NAME_BYTES)
  out.varint(identity.tokenCount)
  out.u32(identity.tokenDigest)
  return out.take()
}

/** Reads one rumor. An invalid state or number marks the reader as failed. */
export function readRumor(reader: Reader, lookup?: IdentityLookup): Rumor {
  const firstByte = reader.u8()
  switch (firstByte & RUMOR_TYPE_MASK) {
    case RUMOR_TYPE.memberUpdate:
      return readMemberUpdate(reader, firstByte)
    case RUMOR_TYPE.introduction:
      return readIntroduction(reader, readState(reader, firstByte), lookup)
    case RUMOR_TYPE.metadata:
      if ((firstByte & DELETED_FLAG) !== 0) return readMetadataUpdate(reader, true)
      return metadataCache.readCached(reader) ?? readMetadataUpdate(reader, false)
    default:
      return { kind: 'version', about: reader.u48(), version: readBoundedNumber(reader) }
  }
}

function readMemberUpdate(reader: Reader, firstByte: number): MemberUpdate {
  const state = readState(reader, firstByte)
  const count = (firstByte >> COUNT_SHIFT) & LOW_MASK
  const about = reader.u48()
  const incarnation = readBoundedNumber(reader)
  const accusers = count === 0 ? NO_ACCUSERS : readAccusers(reader, count)
  return { kind: 'member-update', about, state, incarnation, accusers }
}

function readAccusers(reader: Reader, count: number): Accusation[] {
  if (count > MAX_ACCUSERS) reader.fail()
  const accusers: Accusation[] = []
  for (let i = 0; i < count && !reader.failed; i++) {
    const by = reader.u48()
    accusers.push(fromReleasedPhi(by, reader.u8() / 10))
  }
  return accusers
}

function readIntroduction(
  reader: Reader,
  state: MemberState,
  lookup?: IdentityLookup,
): MemberIntroduction {
  const incarnation = readBoundedNumber(reader)
  const age = isGone(state) ? readBoundedNumber(reader) : 0
  return { kind: 'introduction', identity: readIdentity(reader, lookup), state, incarnation, age }
}

function readMetadataUpdate(reader: Reader, deleted: boolean): MetadataUpdate {
  const about = reader.u48()
  const previousVersion = readBoundedNumber(reader)
  const version = readBoundedNumber(reader)
  const key = toSharedKey(reader.text(MAX_NAME_BYTES))
  const value = deleted ? null : reader.blob(MAX_METADATA_VALUE_BYTES)
  if (previousVersion >= version || key === '') reader.fail()
  return { kind: 'metadata', about, previousVersion, version, key, value }
}

/** Looks up the identity of a known instance, so that the decoder can skip parsing it. */
export type IdentityLookup = (tag: InstanceId) => Identity | undefined

export function readIdentity(reader: Reader, lookup: IdentityLookup = () => undefined): Identity {
  const cached = identityCache.readCached(reader)
  if (cached === undefined) return readUncachedIdentity(reader, lookup)
  const current = lookup(cached.tag)
  return current?.address === cached.address ? current : cached
}

function readUncachedIdentity(reader: Reader, lookup: IdentityLookup = () => undefined): Identity {
  const remainingAtStart = reader.remaining
  const words = [reader.u32(), reader.u32(), reader.u32(), reader.u32()] as const
  const generation = readBoundedNumber(reader)
  const current = lookup(instanceIdFromWords(words, generation))
  // Compare the bytes: an agent with a copied data directory that started in the same second has
  // the same instance ID but another address.
  if (
    current !== undefined &&
    reader.skipIfEqual(getIdentityBytes(current).subarray(remainingAtStart - reader.remaining))
  )
    return current
  const hostId = hostIdFromWords(...words)
  const address = readAddress(reader)
  const name = reader.text(MAX_NAME_BYTES)
  const dc = reader.text(MAX_NAME_BYTES)
  const rack = reader.text(MAX_NAME_BYTES)
  const tokenCount = readBoundedNumber(reader)
  const tokenDigest = reader.u32()
  if (address === '' || name === '' || generation === 0) reader.fail()
  const fields = { hostId, generation, address, name, dc, rack, tokenCount, tokenDigest }
  const identity = createIdentity(fields, words)
  if (!reader.failed)
    receivedIdentityBytes.set(identity, reader.copyLastRead(remainingAtStart - reader.remaining))
  return identity
}

/** Returns the wire encoding of an identity, from a cache if possible. */
function getIdentityBytes(identity: Identity): Uint8Array {
  return (
    receivedIdentityBytes.get(identity) ??
    encodedIdentities.get(identity) ??
    encodeIdentity(identity)
  )
}

function readState(reader: Reader, firstByte: number): MemberState {
  const state = MEMBER_STATES[firstByte & LOW_MASK]
  if (state === undefined) reader.fail()
  return state ?? 'alive'
}

/** Reads an incarnation, generation or version. A value out of range marks the reader as failed. */
export function readBoundedNumber(reader: Reader): number {
  const value = reader.varint()
  return value < WIRE_NUMBER_LIMIT ? value : reader.fail()
}
