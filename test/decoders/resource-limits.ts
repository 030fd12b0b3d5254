/**
 * Checks a decoder's resource use. The number of reader calls and the size of the result must be
 * linear in the input size. A timeout stops infinite loops that make no reader calls.
 */
import vm from 'node:vm'
import { Reader } from '../../src/base/wire/bytes.ts'

/** Allowed reader calls: `each` per input byte, plus the constant `base`. */
const READER_CALL_BUDGET = { perByte: 8, base: 400 }
/** Allowed size of the decoded value: `each` per input byte, plus the constant `base`. */
const OUTPUT_SIZE_BUDGET = { perByte: 8, base: 400 }
/**
 * The first timeout is generous enough for a busy machine. After a failure, the shorter one applies
 * while fast-check shrinks the input.
 */
const TIMEOUT_MS = { first: 60_000, shrinking: 2000 }

const READER_METHODS = [
  'u8',
  'u16',
  'u32',
  'u48',
  'varint',
  'raw',
  'blob',
  'view',
  'text',
  'skip',
  'skipIfEqual',
  'peek',
  'peekHash',
  'pushLimit',
  'popLimit',
] as const satisfies readonly (keyof Reader)[]

/** Reader calls made by the running decoder, and their limit. */
const readerCalls = { used: 0, limit: Infinity }
let timeoutMs = TIMEOUT_MS.first

/** Patches `Reader` to count calls. Returns a function that removes the patch. */
export function instrumentReader(): () => void {
  const originals = new Map(
    READER_METHODS.map((name) => [name, Reflect.get(Reader.prototype, name)]),
  )
  for (const [name, method] of originals) {
    if (typeof method !== 'function') continue
    const counted = function (this: Reader, ...args: unknown[]): unknown {
      if (++readerCalls.used > readerCalls.limit)
        throw new Error(`more than ${readerCalls.limit} steps`)
      return Reflect.apply(method, this, args)
    }
    Reflect.set(Reader.prototype, name, counted)
  }
  return () => {
    for (const [name, method] of originals) Reflect.set(Reader.prototype, name, method)
  }
}

const run = new vm.Script('work()')
const sandbox = vm.createContext({ work: () => undefined })

/** @throws {Error} if decoding exceeds the call budget, the size budget or the timeout */
export function checkResourceLimits(read: (bytes: Uint8Array) => unknown, bytes: Uint8Array): void {
  readerCalls.used = 0
  readerCalls.limit = READER_CALL_BUDGET.base + READER_CALL_BUDGET.perByte * bytes.length
  let decoded: unknown
  sandbox['work'] = () => {
    decoded = read(bytes)
  }
  try {
    run.runInContext(sandbox, { timeout: timeoutMs })
  } catch (error) {
    timeoutMs = TIMEOUT_MS.shrinking
    throw error
  }
  readerCalls.limit = Infinity
  const size = measureSize(decoded)
  const maxSize = OUTPUT_SIZE_BUDGET.base + OUTPUT_SIZE_BUDGET.perByte * bytes.length
  if (size > maxSize) throw new Error(`a result of size ${size} from ${bytes.length} bytes`)
}

/** Counts the values, array slots, characters and bytes in a value. Shared objects count once. */
function measureSize(root: unknown): number {
  const visited = new Set<unknown>()
  const stack = [root]
  let sum = 0
  while (stack.length > 0) {
    const value = stack.pop()
    sum++
    if ((typeof value !== 'object' && typeof value !== 'string') || value === null) continue
    if (visited.has(value)) continue
    visited.add(value)
    if (typeof value === 'string') sum += value.length
    else if (ArrayBuffer.isView(value)) sum += value.byteLength
    else if (value instanceof Map) stack.push(...value.keys(), ...value.values())
    else if (value instanceof Set) stack.push(...value)
    else if (Array.isArray(value)) {
      sum += value.length
      for (const each of value) stack.push(each)
    } else for (const each of Object.values(value)) stack.push(each)
  }
  return sum
}
