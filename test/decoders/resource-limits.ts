/**
 * Checks a decoder's resource use. The number of reader calls and the size of the result must be
 * linear in the input size. A timeout stops infinite loops that make no reader calls.
 */
import vm from 'node:vm'
import { Reader } from '../../src/base/bytes.js'

/** Allowed reader calls: `each` per input byte, plus the constant `least`. */
const READER_CALL_BUDGET = { each: 8, least: 400 }
/** Allowed size of the decoded value: `each` per input byte, plus the constant `least`. */
const OUTPUT_SIZE_BUDGET = { each: 8, least: 400 }
/**
 * The first timeout is generous enough for a busy machine. After a failure, the shorter one applies
 * while fast-check shrinks the input.
 */
const TIMEOUT_MS = { first: 60_000, then: 2000 }

const READER_METHODS = [
  ...['u8', 'u16', 'u32', 'u48', 'varint', 'raw', 'blob', 'view', 'text', 'skip', 'skipSame'],
  ...['peek', 'glance', 'confine', 'resume'],
] as const

/** Reader calls made by the running decoder, and their limit. */
const count = { steps: 0, most: Infinity }
let timeoutMs = TIMEOUT_MS.first

/** Patches `Reader` to count calls. Returns a function that removes the patch. */
export function instrumentReader(): () => void {
  const originals = new Map(
    READER_METHODS.map((name) => [name, Reflect.get(Reader.prototype, name)]),
  )
  for (const [name, work] of originals) {
    if (typeof work !== 'function') continue
    const counted = function (this: Reader, ...args: unknown[]): unknown {
      if (++count.steps > count.most) throw new Error(`more than ${count.most} steps`)
      return Reflect.apply(work, this, args)
    }
    Reflect.set(Reader.prototype, name, counted)
  }
  return () => {
    for (const [name, work] of originals) Reflect.set(Reader.prototype, name, work)
  }
}

const run = new vm.Script('work()')
const sandbox = vm.createContext({ work: () => undefined })

/** @throws {Error} if decoding exceeds the call budget, the size budget or the timeout */
export function checkResourceLimits(read: (bytes: Uint8Array) => unknown, bytes: Uint8Array): void {
  count.steps = 0
  count.most = READER_CALL_BUDGET.least + READER_CALL_BUDGET.each * bytes.length
  let decoded: unknown
  sandbox['work'] = () => {
    decoded = read(bytes)
  }
  try {
    run.runInContext(sandbox, { timeout: timeoutMs })
  } catch (error) {
    timeoutMs = TIMEOUT_MS.then
    throw error
  }
  count.most = Infinity
  const size = measureSize(decoded)
  const most = OUTPUT_SIZE_BUDGET.least + OUTPUT_SIZE_BUDGET.each * bytes.length
  if (size > most) throw new Error(`${size} things of ${bytes.length} bytes`)
}

/** Counts the values, array slots, characters and bytes in a value. Shared objects count once. */
function measureSize(root: unknown): number {
  const seen = new Set<unknown>()
  const waiting = [root]
  let sum = 0
  while (waiting.length > 0) {
    const value = waiting.pop()
    sum++
    if ((typeof value !== 'object' && typeof value !== 'string') || value === null) continue
    if (seen.has(value)) continue
    seen.add(value)
    if (typeof value === 'string') sum += value.length
    else if (ArrayBuffer.isView(value)) sum += value.byteLength
    else if (value instanceof Map) waiting.push(...value.keys(), ...value.values())
    else if (value instanceof Set) waiting.push(...value)
    else if (Array.isArray(value)) {
      sum += value.length
      for (const each of value) waiting.push(each)
    } else for (const each of Object.values(value)) waiting.push(each)
  }
  return sum
}
