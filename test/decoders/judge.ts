/**
 * Checks a decoder's resource use. The number of reader calls and the size of the result must be
 * linear in the input size. A timeout stops infinite loops that make no reader calls.
 */
import vm from 'node:vm'
import { Reader } from '../../src/base/bytes.js'

/** Allowed reader calls: `each` per input byte, plus the constant `least`. */
const STEPS = { each: 8, least: 400 }
/** Allowed size of the decoded value: `each` per input byte, plus the constant `least`. */
const THINGS = { each: 8, least: 400 }
/**
 * The first timeout is generous enough for a busy machine. After a failure, the shorter one applies
 * while fast-check shrinks the input.
 */
const ENDLESS = { first: 60_000, then: 2000 }

const steps = [
  ...['u8', 'u16', 'u32', 'u48', 'varint', 'raw', 'blob', 'view', 'text', 'skip', 'skipSame'],
  ...['peek', 'glance', 'confine', 'resume'],
] as const

/** Reader calls made by the running decoder, and their limit. */
const count = { steps: 0, most: Infinity }
let endless = ENDLESS.first

/** Patches `Reader` to count calls. Returns a function that removes the patch. */
export function countSteps(): () => void {
  const former = new Map(steps.map((name) => [name, Reflect.get(Reader.prototype, name)]))
  for (const [name, work] of former) {
    if (typeof work !== 'function') continue
    const counted = function (this: Reader, ...given: unknown[]): unknown {
      if (++count.steps > count.most) throw new Error(`more than ${count.most} steps`)
      return Reflect.apply(work, this, given)
    }
    Reflect.set(Reader.prototype, name, counted)
  }
  return () => {
    for (const [name, work] of former) Reflect.set(Reader.prototype, name, work)
  }
}

const run = new vm.Script('work()')
const room = vm.createContext({ work: () => undefined })

/** @throws {Error} if decoding exceeds the call budget, the size budget or the timeout */
export function judge(read: (bytes: Uint8Array) => unknown, bytes: Uint8Array): void {
  count.steps = 0
  count.most = STEPS.least + STEPS.each * bytes.length
  let made: unknown
  room['work'] = () => {
    made = read(bytes)
  }
  try {
    run.runInContext(room, { timeout: endless })
  } catch (error) {
    endless = ENDLESS.then
    throw error
  }
  count.most = Infinity
  const things = weigh(made)
  const most = THINGS.least + THINGS.each * bytes.length
  if (things > most) throw new Error(`${things} things of ${bytes.length} bytes`)
}

/** Counts the values, array slots, characters and bytes in a value. Shared objects count once. */
function weigh(root: unknown): number {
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
