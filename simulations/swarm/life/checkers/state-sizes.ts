/** Measures all that an agent holds in memory and on its disk, without a list of it. */
import { getEventListeners } from 'node:events'
import { BoundedMap } from '../../../../src/base/collections/bounded-map.ts'
import type { VirtualHost } from '../../../engine/host.ts'
import type { ClosureReader } from './closures.ts'

/**
 * The size of each collection, by the class or function and the field that hold it. Collections of
 * one name are added up, except within the entries of another (`[]`), where the largest counts.
 */
export type StateSizes = Map<string, StateSize>

export interface StateSize {
  readonly total: number
  /** Without the entries of the members that the agent lists, and without those with a code as key. */
  readonly unexplained: number
}

export const NO_SIZE: StateSize = { total: 0, unexplained: 0 }

export interface MeasureOptions {
  readonly closures: ClosureReader
  /** Whether a key identifies a member that the agent lists. One entry for each is explained. */
  readonly isMember: (key: unknown) => boolean
  /** Whether the collection is a history or a cache, whose entries are not measured in turn. */
  readonly isLimited: (name: string) => boolean
}

/** These classes and fields lead from an agent to the simulator's own records. */
const SIMULATOR_CLASSES: ReadonlySet<string> = new Set([
  ...['LivingCluster', 'LifeOperator', 'RingCluster', 'RingChecks', 'World', 'VirtualHost'],
  ...['RowStore', 'RowObserver', 'VirtualPromises', 'PathFaults'],
])
const SIMULATOR_FIELDS: ReadonlySet<string> = new Set([
  ...['VirtualPlatform.retirements', 'VirtualPlatform.routes', 'VirtualRpc.connections'],
])
/** A longer string or byte array is a buffer, and is measured. A shorter one is a value. */
const MAX_VALUE_LENGTH = 1024
/** In a life, every name, ID and address has a digit. Only an entry or property with such a key counts. */
const DATA_KEY = /\d/

export function measureState(host: VirtualHost, options: MeasureOptions): StateSizes {
  const walk = new StateWalk(options)
  walk.run(host.agent ?? host.node)
  for (const [field, list] of Object.entries(host.node?.record?.record ?? {}))
    if (Array.isArray(list)) walk.add(`record.${field}`, list.length)
  for (const [key, bytes] of host.disk) {
    const name = `disk ${key.replace(/[^/]*\d.*/, '*')}`
    walk.add(name, 1, key.split('/').some(options.isMember) ? 1 : 0)
    walk.add(`${name}[] bytes`, bytes.length)
  }
  return walk.sizes
}

class StateWalk {
  readonly sizes: StateSizes = new Map()
  private readonly options: MeasureOptions
  private readonly visited = new Set<unknown>()
  private readonly queue: (readonly [name: string, value: unknown])[] = []
  private readonly functions: (readonly [name: string, value: object])[] = []

  constructor(options: MeasureOptions) {
    this.options = options
  }

  /** Fields go before closures, so that a name does not depend on which callbacks are pending. */
  run(root: unknown): void {
    const { queue } = this
    queue.push(['agent', root])
    while (queue.length > 0) {
      for (const [name, value] of queue) this.visit(name, value)
      queue.length = 0
      for (const [name, value] of this.functions.splice(0))
        for (const { owner, variables } of this.options.closures.read(value))
          for (const [variable, child] of Object.entries(variables))
            queue.push([`${toOwner(toSourceName(owner), name)}().${toSourceName(variable)}`, child])
    }
  }

  add(name: string, total: number, explained = 0): void {
    const others = this.sizes.get(toKey(name)) ?? NO_SIZE
    const combine = name.includes('[]') ? Math.max : (a: number, b: number): number => a + b
    this.sizes.set(toKey(name), {
      total: combine(others.total, total),
      unexplained: combine(others.unexplained, total - explained),
    })
  }

  private visit(name: string, value: unknown): void {
    if (typeof value === 'string') return this.addBuffer(name, value.length)
    if (typeof value !== 'function' && (typeof value !== 'object' || value === null)) return
    if (this.visited.has(value) || SIMULATOR_FIELDS.has(name)) return
    this.visited.add(value)
    if (typeof value === 'function') this.functions.push([name, value])
    else if (ArrayBuffer.isView(value)) this.addBuffer(name, value.byteLength)
    else if (Array.isArray(value)) this.visitList(name, value)
    else if (value instanceof AbortController) this.visit(name, value.signal)
    else if (value instanceof AbortSignal) this.visitList(name, getEventListeners(value, 'abort'))
    else if (value instanceof Map || value instanceof Set)
      this.visitEntries(name, [...value.entries()])
    // Its type limits the number of entries, but not what each of them holds.
    else if (value instanceof BoundedMap) this.visitValues(name, [...value.values()])
    else this.visitObject(name, value)
  }

  private addBuffer(name: string, length: number): void {
    if (length > MAX_VALUE_LENGTH) this.add(`${name} bytes`, length)
  }

  private visitList(name: string, list: readonly unknown[]): void {
    const values = Object.values(list).filter((each) => each !== undefined)
    const members = new Set(
      values.filter((each) => typeof each === 'string').filter(this.options.isMember),
    )
    this.add(name, values.length, members.size)
    this.visitValues(name, values)
  }

  private visitEntries(name: string, entries: readonly (readonly [unknown, unknown])[]): void {
    this.add(
      name,
      entries.length,
      entries.filter(([key]) => isCode(key) || this.options.isMember(key)).length,
    )
    this.visitValues(name, entries.flat())
  }

  private visitValues(name: string, values: readonly unknown[]): void {
    if (!this.options.isLimited(toKey(name)))
      for (const value of values) this.queue.push([`${name}[]`, value])
  }

  private visitObject(name: string, value: object): void {
    const className = value instanceof Object ? toSourceName(value.constructor.name) : 'Object'
    if (SIMULATOR_CLASSES.has(className) || isRingRecord(value)) return
    const owner = toOwner(className === 'Object' ? '' : className, name)
    // A getter computes its value, and holds nothing.
    const properties = Object.entries(Object.getOwnPropertyDescriptors(value)).map(
      ([key, property]): [string, unknown] => [key, property.value],
    )
    const entries = properties.filter(([key]) => DATA_KEY.test(key))
    if (entries.length > 0) this.visitEntries(owner, entries)
    for (const [field, child] of properties)
      if (!DATA_KEY.test(field)) this.queue.push([`${owner}.${field}`, child])
  }
}

/** Whether a key is a word from the source, such as the name of an event. */
function isCode(key: unknown): boolean {
  return typeof key === 'string' && !DATA_KEY.test(key)
}

/** A bundler may decorate a name with an underscore or a number. */
function toSourceName(name: string): string {
  return name.replaceAll(/^_|\d+$/g, '')
}

function toKey(name: string): string {
  return name.replace(/^\[]/, '')
}

/**
 * A class or function without a name is named after the path that leads to it. One with a name gets
 * the prefix `[]` within an entry, until `toKey` removes that.
 */
function toOwner(name: string, path: string): string {
  if (name === '') return path
  return path.includes('[]') ? `[]${name}` : name
}

/** With or without its bytes. The history holds many, and only the current one is measured. */
function isRingRecord(value: object): boolean {
  return ('epoch' in value && 'settled' in value) || ('record' in value && 'digest' in value)
}
