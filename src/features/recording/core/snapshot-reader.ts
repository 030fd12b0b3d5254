/**
 * Deserializes a snapshot into an object graph with the original classes and shared references,
 * without calling constructors. Malformed input does not throw, because the bytes may come from a
 * file.
 */
import { Reader } from '../../../base/wire/bytes.ts'
import {
  MAX_SNAPSHOT_DEPTH,
  SNAPSHOT_TAG,
  TYPED_ARRAY_CLASSES,
  type SnapshotClasses,
} from './snapshot-writer.ts'

export type SnapshotReadResult =
  | { readonly kind: 'decoded'; readonly root: unknown }
  /** The snapshot is truncated or malformed, or names a class that the caller did not supply. */
  | { readonly kind: 'unreadable' }

export function readSnapshot(bytes: Uint8Array, classes: SnapshotClasses = {}): SnapshotReadResult {
  const reader = new Reader(bytes)
  const root = new SnapshotReader(reader, classes).readValue(0)
  return reader.failed || reader.remaining > 0 ? { kind: 'unreadable' } : { kind: 'decoded', root }
}

interface Shape {
  readonly prototype: object
  readonly keys: readonly string[]
}

/**
 * Far longer than any class name in the source. Property names are data, and are limited only by
 * the input size.
 */
const MAX_CLASS_NAME_BYTES = 4096

class SnapshotReader {
  private readonly reader: Reader
  private readonly classes: SnapshotClasses
  /** Targets of back-references, in the order written; bounded by the input size. */
  private readonly objects: object[] = []
  /** Strings read so far, for back-references; bounded by the input size. */
  private readonly strings: string[] = []
  /** Object shapes read so far; bounded by the input size. */
  private readonly shapes: Shape[] = []

  constructor(reader: Reader, classes: SnapshotClasses) {
    this.reader = reader
    this.classes = classes
  }

  readValue(depth: number): unknown {
    const { reader } = this
    if (depth > MAX_SNAPSHOT_DEPTH) return this.fail()
    const tag = reader.u8()
    switch (reader.failed ? -1 : tag) {
      case SNAPSHOT_TAG.undefined:
        return undefined
      case SNAPSHOT_TAG.null:
        return null
      case SNAPSHOT_TAG.false:
        return false
      case SNAPSHOT_TAG.true:
        return true
      case SNAPSHOT_TAG.integer:
        return reader.varint()
      case SNAPSHOT_TAG.negativeInteger:
        return -reader.varint()
      case SNAPSHOT_TAG.double:
        return this.readDouble()
      case SNAPSHOT_TAG.string:
        return this.internString(reader.text(reader.remaining))
      case SNAPSHOT_TAG.utf16String:
        return this.internString(this.readUtf16String())
      case SNAPSHOT_TAG.stringReference:
        return this.strings[reader.varint()] ?? this.fail()
      default:
        return this.readObject(tag, depth)
    }
  }

  private readObject(tag: number, depth: number): unknown {
    switch (this.reader.failed ? -1 : tag) {
      case SNAPSHOT_TAG.objectReference:
        return this.objects[this.reader.varint()] ?? this.fail()
      case SNAPSHOT_TAG.array:
        return this.readArray(depth)
      case SNAPSHOT_TAG.map:
        return this.readMap(depth)
      case SNAPSHOT_TAG.set:
        return this.readSet(depth)
      case SNAPSHOT_TAG.typedArray:
        return this.readTypedArray()
      case SNAPSHOT_TAG.instance:
        return this.readInstance(depth)
      default:
        return this.fail()
    }
  }

  private readArray(depth: number): unknown {
    const list: unknown[] = []
    this.objects.push(list)
    const length = this.readCount()
    for (let i = 0; i < length && !this.reader.failed; i++) {
      if (this.reader.peek() === SNAPSHOT_TAG.hole) this.reader.u8()
      else list[i] = this.readValue(depth + 1)
    }
    list.length = length
    return list
  }

  private readMap(depth: number): unknown {
    const map = new Map<unknown, unknown>()
    this.objects.push(map)
    const size = this.readCount()
    for (let i = 0; i < size && !this.reader.failed; i++) {
      const key = this.readValue(depth + 1)
      map.set(key, this.readValue(depth + 1))
    }
    return map
  }

  private readSet(depth: number): unknown {
    const set = new Set<unknown>()
    this.objects.push(set)
    const size = this.readCount()
    for (let i = 0; i < size && !this.reader.failed; i++) set.add(this.readValue(depth + 1))
    return set
  }

  private readTypedArray(): unknown {
    const View = TYPED_ARRAY_CLASSES[this.reader.u8()]
    // Copy the bytes so that the typed array gets a buffer of its own.
    const { buffer } = Uint8Array.from(this.reader.blob(this.reader.remaining))
    if (View === undefined || buffer.byteLength % View.BYTES_PER_ELEMENT > 0) return this.fail()
    const view = new View(buffer)
    this.objects.push(view)
    return view
  }

  private readInstance(depth: number): unknown {
    const index = this.reader.varint()
    const shape = index === this.shapes.length ? this.readShape() : this.shapes[index]
    const instance: unknown = shape === undefined ? undefined : Object.create(shape.prototype)
    if (shape === undefined || !(typeof instance === 'object' && instance !== null))
      return this.fail()
    this.objects.push(instance)
    for (const key of shape.keys) {
      if (this.reader.failed) break
      const value = this.readValue(depth + 1)
      // Plain assignment would invoke a setter for keys such as `__proto__`.
      Object.defineProperty(instance, key, {
        value,
        writable: true,
        enumerable: true,
        configurable: true,
      })
    }
    return instance
  }

  private readShape(): Shape | undefined {
    const name = this.reader.text(MAX_CLASS_NAME_BYTES)
    const count = this.readCount()
    const keys = Array.from({ length: count }, () => this.reader.text(this.reader.remaining))
    const classPrototype = Object.hasOwn(this.classes, name)
      ? this.classes[name]?.prototype
      : undefined
    const prototype = name === '' ? Object.prototype : classPrototype
    if (prototype === undefined) return undefined
    const shape = { prototype, keys }
    this.shapes.push(shape)
    return shape
  }

  private internString(text: string): string {
    this.strings.push(text)
    return text
  }

  private readUtf16String(): string {
    const units = Array.from({ length: this.readCount() }, () => this.reader.u16())
    return units.map((unit) => String.fromCharCode(unit)).join('')
  }

  private readDouble(): number {
    const double = new DataView(new ArrayBuffer(8))
    double.setUint32(0, this.reader.u32())
    double.setUint32(4, this.reader.u32())
    return double.getFloat64(0)
  }

  /**
   * Reads an item count. Each item takes at least one byte, so a count above the remaining input is
   * rejected before any memory is allocated.
   */
  private readCount(): number {
    const count = this.reader.varint()
    return count <= this.reader.remaining ? count : this.reader.fail()
  }

  private fail(): unknown {
    this.reader.fail()
    return undefined
  }
}
