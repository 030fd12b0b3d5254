/**
 * Compact storage for the member table, in copy-on-write pages. An entry takes about 50 bytes,
 * because the simulator holds up to 10^8 of them and shares identical pages.
 */
import { NO_METADATA, type MetadataSet } from '../wire/metadata-set.js'
import type { Identity } from '../identity.js'
import { CopyOnWritePages } from './pages.js'

/** Pages are small because the first write to a shared page copies it. */
const PAGE_SHIFT = 6
const MEMBERS_PER_PAGE = 1 << PAGE_SHIFT
const OFFSET_MASK = MEMBERS_PER_PAGE - 1

/** The numeric fields of a member are adjacent in one array, at these offsets. */
const NUMBERS_PER_MEMBER = 4
const TAG_FIELD = 0
const SINCE_FIELD = 1
const INCARNATION_FIELD = 2
const VERSION_FIELD = 3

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

  since(index: number): number {
    return this.readNumber(index, SINCE_FIELD)
  }

  incarnation(index: number): number {
    return this.readNumber(index, INCARNATION_FIELD)
  }

  version(index: number): number {
    return this.readNumber(index, VERSION_FIELD)
  }

  setIdentity(index: number, identity: Identity | undefined): void {
    const page = this.writablePage(index)
    page.identities[index & OFFSET_MASK] = identity
    page.numbers[(index & OFFSET_MASK) * NUMBERS_PER_MEMBER + TAG_FIELD] = identity?.tag ?? 0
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
    const [first, second] = [this.readEntry(one), this.readEntry(other)]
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
      facts: this.metadata(index),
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
    this.setMetadata(index, entry.facts, entry.version)
    this.setCode(index, entry.code)
    this.setSince(index, entry.since)
    this.setIncarnation(index, entry.incarnation)
  }
}
