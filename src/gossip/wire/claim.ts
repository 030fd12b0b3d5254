/**
 * The types and wire format of rumors: a state update about a known member (8 bytes plus 7 per
 * accuser), an introduction with a member's full identity, a metadata entry, and a metadata version
 * notice.
 */
import { at } from '../../base/assert.js'
import { readAddress, writeAddress } from '../../base/address.js'
import { Writer, type Reader } from '../../base/bytes.js'
import {
  hostIdFromWords,
  hostIdWords,
  identityOf,
  NAME_MAX,
  tagOfWords,
  type Identity,
  type Incarnation,
  type Tag,
} from '../identity.js'
import { Imprints } from './imprints.js'
import { codeOf, isGone, states, type MemberState } from '../precedence.js'

/**
 * Exclusive upper bound for incarnations, generations and versions. Larger values are rejected as
 * malformed, so counters never overflow.
 */
export const NUMBER_LIMIT = 2 ** 48

/** Enough accusers for every confirmation that can shorten a suspicion. */
export const ACCUSERS_MAX = 4

export const VALUE_MAX = 32768

export interface Accusation {
  readonly by: Tag
  /** The phi that the accuser observed, from 0 to 25.5 in steps of 0.1, or `PHI_PROVED`. */
  readonly phi: number
}

export interface Claim {
  readonly kind: 'claim'
  readonly about: Tag
  readonly state: MemberState
  readonly incarnation: Incarnation
  readonly accusers: readonly Accusation[]
}

export interface MemberIntroduction {
  readonly kind: 'introduction'
  readonly identity: Identity
  readonly state: MemberState
  readonly incarnation: Incarnation
  /** Seconds since the member left or was banned; 0 in other states. */
  readonly age: number
}

export interface FactClaim {
  readonly kind: 'fact'
  readonly about: Tag
  /**
   * The version of the preceding entry. A receiver that has this version can apply the entry
   * without a gap.
   */
  readonly after: number
  readonly version: number
  readonly key: string
  /** Null if the entry was deleted. */
  readonly value: Uint8Array | null
}

/**
 * Announces a member's latest metadata version, so that receivers that are behind can fetch the
 * entries.
 */
export interface VersionClaim {
  readonly kind: 'version'
  readonly about: Tag
  readonly version: number
}

export type Rumor = Claim | MemberIntroduction | FactClaim | VersionClaim

const NO_ACCUSERS: readonly Accusation[] = []

export function claimOf(
  about: Tag,
  state: MemberState,
  incarnation: Incarnation,
  accusers: readonly Accusation[] = NO_ACCUSERS,
): Claim {
  return { kind: 'claim', about, state, incarnation, accusers }
}

/**
 * A rumor's first byte has its type in the top two bits and the member state in the lowest three.
 * The bits between hold the number of accusers, or the flag for a deleted metadata entry.
 */
const FORM = { claim: 0x00, introduction: 0x40, fact: 0x80, version: 0xc0 } as const
const FORM_MASK = 0xc0
const COUNT_SHIFT = 3
const LOW_MASK = 0x07
const DELETED = 0x08

export function writeRumor(out: Writer, rumor: Rumor): void {
  switch (rumor.kind) {
    case 'claim':
      return writeClaim(out, rumor)
    case 'introduction':
      return writeIntroduction(out, rumor)
    case 'fact':
      return writeFact(out, rumor)
    case 'version':
      out.u8(FORM.version)
      out.u48(rumor.about)
      return out.varint(rumor.version)
  }
}

export function writeClaim(out: Writer, claim: Omit<Claim, 'kind'>): void {
  const count = claim.accusers.length
  out.u8u48(FORM.claim | (count << COUNT_SHIFT) | codeOf(claim.state), claim.about)
  out.varint(claim.incarnation)
  for (let i = 0; i < count; i++) {
    const accusation = at(claim.accusers, i)
    out.u48(accusation.by)
    out.u8(Math.min(255, Math.round(accusation.phi * 10)))
  }
}

function writeIntroduction(out: Writer, rumor: MemberIntroduction): void {
  out.u8(FORM.introduction | codeOf(rumor.state))
  out.varint(rumor.incarnation)
  if (isGone(rumor.state)) out.varint(rumor.age)
  writeIdentity(out, rumor.identity)
}

function writeFact(out: Writer, rumor: FactClaim): void {
  out.u8(rumor.value === null ? FORM.fact | DELETED : FORM.fact)
  const mark = out.length
  out.u48(rumor.about)
  out.varint(rumor.after)
  out.varint(rumor.version)
  out.text(rumor.key, NAME_MAX)
  if (rumor.value === null) return
  out.blob(rumor.value, VALUE_MAX)
  if (!out.full) facts.keep(out.since(mark))
}

const facts = new Imprints((from) => readFact(from, false), 2)

/** Identities are immutable, so each is encoded only once. */
const encoded = new WeakMap<Identity, Uint8Array>()
/** The bytes from which each identity was decoded, kept to avoid re-encoding it. */
const origins = new WeakMap<Identity, Uint8Array>()
const scratch = new Writer(512)

const identities = new Imprints(readNewIdentity, 0)

export function writeIdentity(out: Writer, identity: Identity): void {
  out.raw(encoded.get(identity) ?? bytesOf(identity))
}

function bytesOf(identity: Identity): Uint8Array {
  const origin = origins.get(identity)
  const bytes = origin ?? encodeIdentity(identity)
  encoded.set(identity, bytes)
  const alike = identities.keep(bytes, origin && identity)
  if (alike !== undefined) encoded.set(alike, bytes)
  return bytes
}

function encodeIdentity(identity: Identity): Uint8Array {
  const out = scratch
  out.reset()
  for (const word of hostIdWords(identity.hostId)) out.u32(word)
  out.varint(identity.generation)
  writeAddress(out, identity.address)
  out.text(identity.name, NAME_MAX)
  out.text(identity.dc, NAME_MAX)
  out.text(identity.rack, NAME_MAX)
  out.varint(identity.tokenCount)
  out.u32(identity.tokenDigest)
  return out.take()
}

/** Reads one rumor. An invalid state or number marks the reader as failed. */
export function readRumor(from: Reader, recall?: Recall): Rumor {
  const first = from.u8()
  switch (first & FORM_MASK) {
    case FORM.claim:
      return readClaim(from, first)
    case FORM.introduction:
      return readIntroduction(from, readState(from, first), recall)
    case FORM.fact:
      if ((first & DELETED) !== 0) return readFact(from, true)
      return facts.find(from) ?? readFact(from, false)
    default:
      return { kind: 'version', about: from.u48(), version: readNumber(from) }
  }
}

function readClaim(from: Reader, first: number): Claim {
  const state = readState(from, first)
  const count = (first >> COUNT_SHIFT) & LOW_MASK
  const about = from.u48()
  const incarnation = readNumber(from)
  const accusers = count === 0 ? NO_ACCUSERS : readAccusers(from, count)
  return { kind: 'claim', about, state, incarnation, accusers }
}

function readAccusers(from: Reader, count: number): Accusation[] {
  if (count > ACCUSERS_MAX) from.fail()
  const accusers: Accusation[] = []
  for (let i = 0; i < count && !from.failed; i++) {
    accusers.push({ by: from.u48(), phi: from.u8() / 10 })
  }
  return accusers
}

function readIntroduction(from: Reader, state: MemberState, recall?: Recall): MemberIntroduction {
  const incarnation = readNumber(from)
  const age = isGone(state) ? readNumber(from) : 0
  return { kind: 'introduction', identity: readIdentity(from, recall), state, incarnation, age }
}

function readFact(from: Reader, deleted: boolean): FactClaim {
  const about = from.u48()
  const after = readNumber(from)
  const version = readNumber(from)
  const key = from.text(NAME_MAX)
  const value = deleted ? null : from.blob(VALUE_MAX)
  if (after >= version || key === '') from.fail()
  return { kind: 'fact', about, after, version, key, value }
}

/** Looks up the identity of a known instance, so that the decoder can skip parsing it. */
export type Recall = (tag: Tag) => Identity | undefined

export function readIdentity(from: Reader, recall: Recall = () => undefined): Identity {
  const known = identities.find(from)
  if (known === undefined) return readNewIdentity(from, recall)
  const held = recall(known.tag)
  return held?.address === known.address ? held : known
}

function readNewIdentity(from: Reader, recall: Recall = () => undefined): Identity {
  const { left } = from
  const words = [from.u32(), from.u32(), from.u32(), from.u32()] as const
  const generation = readNumber(from)
  const held = recall(tagOfWords(words, generation))
  // Compare the bytes: an agent with a copied data directory that started in the same second has
  // the same instance ID but another address.
  if (held !== undefined && from.skipSame(bytesHeld(held).subarray(left - from.left))) return held
  const hostId = hostIdFromWords(...words)
  const address = readAddress(from)
  const name = from.text(NAME_MAX)
  const dc = from.text(NAME_MAX)
  const rack = from.text(NAME_MAX)
  const tokenCount = readNumber(from)
  const tokenDigest = from.u32()
  if (address === '' || name === '' || generation === 0) from.fail()
  const parts = { hostId, generation, address, name, dc, rack, tokenCount, tokenDigest }
  const identity = identityOf(parts, words)
  if (!from.failed) origins.set(identity, from.last(left - from.left))
  return identity
}

/** Returns the wire encoding of an identity, from a cache if possible. */
function bytesHeld(identity: Identity): Uint8Array {
  return origins.get(identity) ?? encoded.get(identity) ?? encodeIdentity(identity)
}

function readState(from: Reader, first: number): MemberState {
  const state = states[first & LOW_MASK]
  if (state === undefined) from.fail()
  return state ?? 'alive'
}

/** Reads an incarnation, generation or version. A value out of range marks the reader as failed. */
export function readNumber(from: Reader): number {
  const value = from.varint()
  return value < NUMBER_LIMIT ? value : from.fail()
}
