/**
 * Serializes the complete state of a state machine; `readSnapshot` reads it back. The writer
 * follows all references, so new fields and classes need no code here. Shared references and cycles
 * are preserved, and equal states produce equal bytes. Functions, unregistered classes and
 * non-enumerable properties cannot be serialized and fail an assertion.
 */
import { assert } from '../../../base/assert.ts'
import { Writer } from '../../../base/wire/bytes.ts'

/** The classes allowed in a snapshot, keyed by the name under which they are serialized. */
export type SnapshotClasses = Readonly<Record<string, { readonly prototype: object }>>

/** The type byte that starts each serialized value. */
export const SNAPSHOT_TAG = {
  undefined: 0,
  null: 1,
  false: 2,
  true: 3,
  integer: 4,
  negativeInteger: 5,
  double: 6,
  string: 7,
  /** A string with lone surrogates, which UTF-8 cannot encode. Written as UTF-16 code units. */
  utf16String: 8,
  /** A back-reference to an earlier string. */
  stringReference: 9,
  /** A back-reference to an earlier object. */
  objectReference: 10,
  array: 11,
  /** A hole in a sparse array, which is distinct from undefined. */
  hole: 12,
  map: 13,
  set: 14,
  typedArray: 15,
  instance: 16,
} as const

/** The supported typed arrays. A type is serialized as its index in this list. */
export const TYPED_ARRAY_CLASSES = [
  ...[Uint8Array, Uint8ClampedArray, Int8Array, Uint16Array, Int16Array],
  ...[Uint32Array, Int32Array, Float32Array, Float64Array],
]

/** No state machine nests objects this deeply, so a longer reference chain is a bug. */
export const MAX_SNAPSHOT_DEPTH = 500

/** If the state does not fit, the writer retries with a buffer eight times as large. */
const INITIAL_BUFFER_BYTES = 1024
/** A larger state is a bug. */
const MAX_SNAPSHOT_BYTES = 256 * 1024 * 1024

/**
 * Serializes an object graph.
 * @throws {Bug} if the graph is too large or contains an unsupported value
 */
export function writeSnapshot(root: unknown, classes: SnapshotClasses = {}): Uint8Array {
  for (let size = INITIAL_BUFFER_BYTES; size <= MAX_SNAPSHOT_BYTES; size *= 8) {
    const out = new Writer(size)
    new SnapshotWriter(out, classes).writeValue(root, 0)
    if (!out.full) return out.take()
  }
  assert(false, `a snapshot has at most ${MAX_SNAPSHOT_BYTES} bytes`)
}

class SnapshotWriter {
  private readonly out: Writer
  /** Class names by prototype; bounded by the registered classes. */
  private readonly classNames = new Map<object, string>([[Object.prototype, '']])
  /** Back-reference indexes; bounded by the objects in the graph. */
  private readonly objects = new Map<object, number>()
  /** Back-reference indexes; bounded by the strings in the graph. */
  private readonly strings = new Map<string, number>()
  /** Bounded by the combinations of class and keys in the graph. */
  private readonly shapes = new Map<string, number>()
  private readonly doubleScratch = new DataView(new ArrayBuffer(8))
  /** The class and property being written, for assertion messages. */
  private currentClass = ''
  private currentKey = ''

  constructor(out: Writer, classes: SnapshotClasses) {
    this.out = out
    for (const [name, { prototype }] of Object.entries(classes))
      this.classNames.set(prototype, name)
  }

  writeValue(value: unknown, depth: number): void {
    switch (typeof value) {
      case 'undefined':
        return this.out.u8(SNAPSHOT_TAG.undefined)
      case 'boolean':
        return this.out.u8(value ? SNAPSHOT_TAG.true : SNAPSHOT_TAG.false)
      case 'number':
        return this.writeNumber(value)
      case 'string':
        return this.writeString(value)
      case 'object':
        return value === null ? this.out.u8(SNAPSHOT_TAG.null) : this.writeObject(value, depth)
      default:
        assert(
          false,
          `${this.currentKey} of ${this.currentClass} is a ${typeof value}, which cannot be serialized`,
        )
    }
  }

  private writeNumber(value: number): void {
    const isInteger = Number.isSafeInteger(value) && !Object.is(value, -0)
    if (isInteger) {
      this.out.u8(value < 0 ? SNAPSHOT_TAG.negativeInteger : SNAPSHOT_TAG.integer)
      return this.out.varint(Math.abs(value))
    }
    this.out.u8(SNAPSHOT_TAG.double)
    this.doubleScratch.setFloat64(0, value)
    this.out.u32(this.doubleScratch.getUint32(0))
    this.out.u32(this.doubleScratch.getUint32(4))
  }

  private writeString(value: string): void {
    const existingIndex = this.strings.get(value)
    if (existingIndex !== undefined) {
      this.out.u8(SNAPSHOT_TAG.stringReference)
      return this.out.varint(existingIndex)
    }
    this.strings.set(value, this.strings.size)
    const unpaired = /\p{Surrogate}/u.test(value)
    this.out.u8(unpaired ? SNAPSHOT_TAG.utf16String : SNAPSHOT_TAG.string)
    if (!unpaired) return this.out.text(value)
    this.out.varint(value.length)
    for (let i = 0; i < value.length; i++) this.out.u16(value.charCodeAt(i))
  }

  private writeObject(value: object, depth: number): void {
    assert(depth < MAX_SNAPSHOT_DEPTH, `a state nests less than ${MAX_SNAPSHOT_DEPTH} deep`)
    const existingIndex = this.objects.get(value)
    if (existingIndex !== undefined) {
      this.out.u8(SNAPSHOT_TAG.objectReference)
      return this.out.varint(existingIndex)
    }
    this.objects.set(value, this.objects.size)
    if (Array.isArray(value)) return this.writeArray(value, depth)
    if (ArrayBuffer.isView(value)) return this.writeTypedArray(value)
    if (value instanceof Map) return this.writeMap(value, depth)
    if (value instanceof Set) return this.writeSet(value, depth)
    return this.writeInstance(value, depth)
  }

  private writeArray(list: readonly unknown[], depth: number): void {
    this.assertNotSubclass(list, Array.prototype)
    this.out.u8(SNAPSHOT_TAG.array)
    this.out.varint(list.length)
    for (let i = 0; i < list.length; i++) {
      if (Object.hasOwn(list, i)) this.writeValue(list[i], depth + 1)
      else this.out.u8(SNAPSHOT_TAG.hole)
    }
  }

  private writeMap(map: ReadonlyMap<unknown, unknown>, depth: number): void {
    this.assertNotSubclass(map, Map.prototype)
    this.out.u8(SNAPSHOT_TAG.map)
    this.out.varint(map.size)
    for (const [key, value] of map) {
      this.writeValue(key, depth + 1)
      this.writeValue(value, depth + 1)
    }
  }

  private writeSet(set: ReadonlySet<unknown>, depth: number): void {
    this.assertNotSubclass(set, Set.prototype)
    this.out.u8(SNAPSHOT_TAG.set)
    this.out.varint(set.size)
    for (const value of set) this.writeValue(value, depth + 1)
  }

  /**
   * Writes a typed array's contents in native byte order, which is little-endian on all common
   * CPUs. Arrays that share a buffer are restored as separate copies, so state machines must not
   * rely on such aliasing.
   */
  private writeTypedArray(view: ArrayBufferView): void {
    const kind = TYPED_ARRAY_CLASSES.findIndex(
      ({ name }) => name === Reflect.get(view, Symbol.toStringTag),
    )
    assert(kind >= 0, 'the typed array is of a supported class')
    this.out.u8(SNAPSHOT_TAG.typedArray)
    this.out.u8(kind)
    this.out.blob(new Uint8Array(view.buffer, view.byteOffset, view.byteLength))
  }

  /**
   * Writes an object's shape (class and keys, or a back-reference to them), followed by its
   * property values.
   */
  private writeInstance(value: object, depth: number): void {
    const prototype = Reflect.getPrototypeOf(value)
    const name = prototype === null ? undefined : this.classNames.get(prototype)
    assert(name !== undefined, `the class ${getClassName(value)} is registered for snapshots`)
    const keys = Object.keys(value)
    this.out.u8(SNAPSHOT_TAG.instance)
    this.writeShape(value, name, keys)
    for (const key of keys) {
      this.currentClass = name
      this.currentKey = key
      this.writeValue(Reflect.get(value, key), depth + 1)
    }
  }

  private writeShape(value: object, name: string, keys: readonly string[]): void {
    const shapeKey = [name, ...keys].join('\0')
    const existingIndex = this.shapes.get(shapeKey)
    if (existingIndex !== undefined) return this.out.varint(existingIndex)
    for (const key of Reflect.ownKeys(value)) {
      const isEnumerable = Object.getOwnPropertyDescriptor(value, key)?.enumerable === true
      assert(
        isEnumerable && keys.some((known) => known === key),
        `${String(key)} of ${name} is an enumerable string key`,
      )
    }
    this.out.varint(this.shapes.size)
    this.shapes.set(shapeKey, this.shapes.size)
    this.out.text(name)
    this.out.varint(keys.length)
    for (const key of keys) this.out.text(key)
  }

  /** Rejects subclasses of Array, Map and Set, whose extra fields would be lost. */
  private assertNotSubclass(value: object, prototype: object): void {
    const isBuiltIn = Reflect.getPrototypeOf(value) === prototype
    assert(isBuiltIn, `the class ${getClassName(value)} is not a subclass of a collection`)
  }
}

function getClassName(value: object): string {
  const ctor: unknown = Reflect.get(value, 'constructor')
  return typeof ctor === 'function' ? ctor.name : 'without a name'
}
