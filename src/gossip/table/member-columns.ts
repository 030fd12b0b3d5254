/**
 * Compact storage for the member table, in copy-on-write pages. An entry takes about 60 bytes,
 * because the simulator holds up to 10^8 of them and shares identical pages.
 */
import { assertDefined } from '../../base/assert.ts'
import { NO_METADATA, type MetadataSet } from '../wire/metadata-set.ts'
import type { Identity } from '../identity.ts'
import { CopyOnWritePages } from './pages.ts'

/** Pages are small because the first write to a shared page copies it. */
const PAGE_SHIFT = 6
const MEMBERS_PER_PAGE = 1 << PAGE_SHIFT
const OFFSET_MASK = MEMBERS_PER_PAGE - 1

/** The numeric fields of a member are adjacent in one array, at these offsets. */
const NUMBERS_PER_MEMBER = 5
const TAG_FIELD = 0
const SINCE_FIELD = 1
const INCARNATION_FIELD = 2
const VERSION_FIELD = 3
/** The hash of the name and, in the bits above it, the hash of the address. */
const TEXT_HASHES_FIELD = 4

const TEXT_HASH_BITS = 10
const TEXT_HASH_MASK = (1 << TEXT_HASH_BITS) - 1

export class MemberPage {
  /** Bounded by the page size. */
  readonly identities: (Identity | undefined)[]
  readonly metadata: MetadataSet[] // bounded likewise
  readonly codes: Uint8Array
  readonly buckets: Uint8Array
  readonly numbers: Float64Array

  constructor(source?: MemberPage) {
    this.identities = source?.identities.slice() ?? []
    this.metadata = source?.metadata.slice() ?? []
    this.codes = source?.codes.slice() ?? new Uint8Array(MEMBERS_PER_PAGE)
    this.buckets = source?.buckets.slice() ?? new Uint8Array(MEMBERS_PER_PAGE)
    this.numbers =
      source?.numbers.slice() ?? new Float64Array(MEMBERS_PER_PAGE * NUMBERS_PER_MEMBER)
  }
}

export class MemberColumns extends CopyOnWritePages<MemberPage> {
  protected override copyPage(page: MemberPage): MemberPage {
    return new MemberPage(page)
  }

  identity(index: number): Identity | undefined {
    return this.read(index >> PAGE_SHIFT)?.identities[index & OFFSET_MASK]
  }

  metadata(index: number): MetadataSet {
    return this.read(index >> PAGE_SHIFT)?.metadata[index & OFFSET_MASK] ?? NO_METADATA
  }

  /** The state code and flags, as encoded by the member table. */
  code(index: number): number {
    return this.read(index >> PAGE_SHIFT)?.codes[index & OFFSET_MASK] ?? 0
  }

  /** The anti-entropy bucket. */
  bucket(index: number): number {
    return this.read(index >> PAGE_SHIFT)?.buckets[index & OFFSET_MASK] ?? 0
  }

  /** The instance ID, duplicated from the identity for fast table scans. 0 for a free index. */
  tag(index: number): number {
    return this.readNumber(index, TAG_FIELD)
  }

  hostTag(index: number): number {
    return this.identity(index)?.hostTag ?? 0
  }

  /** When the member's state last changed. */
  since(index: number): number {
    return this.readNumber(index, SINCE_FIELD)
  }

  incarnation(index: number): number {
    return this.readNumber(index, INCARNATION_FIELD)
  }

  /** The metadata version. */
  version(index: number): number {
    return this.readNumber(index, VERSION_FIELD)
  }

  /**
   * Returns every index whose member has one of the names or addresses, and a few others whose
   * hashes collide. Comparing hashes avoids reading an identity and two strings per member.
   */
  findByTextHash(names: Iterable<string>, addresses: Iterable<string>): number[] {
    const nameHashes = markTextHashes(names)
    const addressHashes = markTextHashes(addresses)
    const found: number[] = []
    for (let pageIndex = 0; pageIndex < this.count; pageIndex++) {
      const { numbers } = assertDefined(this.read(pageIndex), 'a page')
      for (let offset = 0; offset < MEMBERS_PER_PAGE; offset++) {
        const hashes = numbers[offset * NUMBERS_PER_MEMBER + TEXT_HASHES_FIELD] ?? 0
        if (nameHashes[hashes & TEXT_HASH_MASK] || addressHashes[hashes >> TEXT_HASH_BITS])
          found.push((pageIndex << PAGE_SHIFT) + offset)
      }
    }
    return found
  }

  /** Returns the indexes, including free ones, whose bucket is marked with 1 in `wanted`. */
  findByBucket(wanted: Uint8Array): number[] {
    const found: number[] = []
    for (let pageIndex = 0; pageIndex < this.count; pageIndex++) {
      const { buckets } = assertDefined(this.read(pageIndex), 'a page')
      for (let offset = 0; offset < MEMBERS_PER_PAGE; offset++)
        if (wanted[buckets[offset] ?? 0] === 1) found.push((pageIndex << PAGE_SHIFT) + offset)
    }
    return found
  }

  /**
   * Returns the indexes at which `other` has another identity object, state, version or metadata
   * object. Shared pages are not read.
   */
  listDifferences(other: this): number[] {
    const indexes: number[] = []
    for (let pageIndex = 0; pageIndex < Math.max(this.count, other.count); pageIndex++) {
      if (this.read(pageIndex) === other.read(pageIndex)) continue
      const start = pageIndex << PAGE_SHIFT
      for (let index = start; index < start + MEMBERS_PER_PAGE; index++) {
        const isEqual =
          this.identity(index) === other.identity(index) &&
          this.code(index) === other.code(index) &&
          this.version(index) === other.version(index) &&
          this.metadata(index) === other.metadata(index)
        if (!isEqual) indexes.push(index)
      }
    }
    return indexes
  }

  setIdentity(index: number, identity: Identity | undefined): void {
    const page = this.writablePage(index)
    page.identities[index & OFFSET_MASK] = identity
    const start = (index & OFFSET_MASK) * NUMBERS_PER_MEMBER
    page.numbers[start + TAG_FIELD] = identity?.tag ?? 0
    if (identity === undefined) return
    page.numbers[start + TEXT_HASHES_FIELD] =
      hashText(identity.name) | (hashText(identity.address) << TEXT_HASH_BITS)
  }

  setBucket(index: number, bucket: number): void {
    this.writablePage(index).buckets[index & OFFSET_MASK] = bucket
  }

  setMetadata(index: number, metadata: MetadataSet, version: number): void {
    const page = this.writablePage(index)
    page.metadata[index & OFFSET_MASK] = metadata
    page.numbers[(index & OFFSET_MASK) * NUMBERS_PER_MEMBER + VERSION_FIELD] = version
  }

  setCode(index: number, code: number): void {
    this.writablePage(index).codes[index & OFFSET_MASK] = code
  }

  setSince(index: number, since: number): void {
    this.writablePage(index).numbers[(index & OFFSET_MASK) * NUMBERS_PER_MEMBER + SINCE_FIELD] =
      since
  }

  setIncarnation(index: number, incarnation: number): void {
    this.writablePage(index).numbers[
      (index & OFFSET_MASK) * NUMBERS_PER_MEMBER + INCARNATION_FIELD
    ] = incarnation
  }

  swap(one: number, other: number): void {
    const first = this.readEntry(one)
    const second = this.readEntry(other)
    this.writeEntry(one, second)
    this.writeEntry(other, first)
  }

  private readNumber(index: number, field: number): number {
    return (
      this.read(index >> PAGE_SHIFT)?.numbers[(index & OFFSET_MASK) * NUMBERS_PER_MEMBER + field] ??
      0
    )
  }

  private writablePage(index: number): MemberPage {
    while (this.count <= index >> PAGE_SHIFT) this.add(new MemberPage())
    return this.write(index >> PAGE_SHIFT)
  }

  private readEntry(index: number) {
    return {
      identity: this.identity(index),
      metadata: this.metadata(index),
      code: this.code(index),
      bucket: this.bucket(index),
      since: this.since(index),
      incarnation: this.incarnation(index),
      version: this.version(index),
    }
  }

  private writeEntry(index: number, entry: ReturnType<MemberColumns['readEntry']>): void {
    this.setIdentity(index, entry.identity)
    this.setBucket(index, entry.bucket)
    this.setMetadata(index, entry.metadata, entry.version)
    this.setCode(index, entry.code)
    this.setSince(index, entry.since)
    this.setIncarnation(index, entry.incarnation)
  }
}

/** FNV-1a, reduced to `TEXT_HASH_BITS` bits by Fibonacci hashing. */
function hashText(text: string): number {
  let hash = 0x811c9dc5
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return Math.imul(hash, 0x9e3779b1) >>> (32 - TEXT_HASH_BITS)
}

/** Returns a table with 1 at the hash of each text, and 0 elsewhere. */
function markTextHashes(texts: Iterable<string>): Uint8Array {
  const isWanted = new Uint8Array(TEXT_HASH_MASK + 1)
  for (const text of texts) isWanted[hashText(text)] = 1
  return isWanted
}
