/** The measures that a custom protocol declares, and their values in a run. */
import type { Millis } from '../../../src/base/machine.ts'
import type {
  ObservedNode,
  SimulatedMeasure,
  SimulatedNode,
  SimulatedProtocol,
} from '../../../src/base/simulated-protocol.ts'
import { ProtocolError } from './custom-node.ts'
import { formatErrorLocation } from './error-location.ts'

/** Keeps these measures apart from the built-in ones, and from the other columns of a table. */
export const OWN_PREFIX = 'own.'

/** By their names with the prefix. */
export type OwnMeasures = Readonly<Record<string, SimulatedMeasure>>

export interface OwnSample {
  /** With the prefix. */
  readonly name: string
  readonly at: Millis
  readonly value: number
}

/**
 * Returns nothing unless the module has both exports, because either alone may mean something else.
 * @throws {ProtocolError} if a declaration is invalid, or a valid one has no `observe`
 */
export function readOwnMeasures(protocol: SimulatedProtocol): OwnMeasures {
  if (typeof protocol.observe !== 'function') {
    if (Object.values(protocol.measures ?? {}).some(isMeasure))
      throw new ProtocolError('the module declares measures, but exports no function observe')
    return {}
  }
  const entries = Object.entries(protocol.measures ?? {}).map(([name, declared]) => {
    if (!/^[a-z]\w{0,63}$/i.test(name) || !isMeasure(declared))
      throw new ProtocolError(
        `measures.${name} needs a name of letters and digits, and the form ` +
          "{ description: 'TEXT' }, optionally with unit: 'TEXT' and better: 'less' or 'more'",
      )
    return [OWN_PREFIX + name, declared] as const
  })
  return Object.fromEntries(entries)
}

function isMeasure(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || !('description' in value)) return false
  return Object.entries(value).every(([key, field]) =>
    key === 'better'
      ? field === 'less' || field === 'more'
      : ['description', 'unit'].includes(key) && typeof field === 'string',
  )
}

export class OwnMeasureRecorder {
  /** Bounded by the rounds of the run. */
  readonly samples: OwnSample[] = []
  /** The values of the last observation. */
  readonly summary: Record<string, number | null>
  private readonly protocol: SimulatedProtocol
  private readonly settings: SimulatedNode['settings']

  constructor(protocol: SimulatedProtocol, settings: SimulatedNode['settings']) {
    this.protocol = protocol
    this.settings = settings
    this.summary = Object.fromEntries(
      Object.keys(readOwnMeasures(protocol)).map((name) => [name, null]),
    )
  }

  get hasMeasures(): boolean {
    return Object.keys(this.summary).length > 0
  }

  /** @throws {ProtocolError} if `observe` fails, or returns something other than its measures */
  observe(nodes: readonly ObservedNode[], now: Millis, round: number): void {
    const { summary } = this
    for (const name of Object.keys(summary)) summary[name] = null
    if (nodes.length === 0) return
    const values = this.callObserve(nodes, now, round)
    if (typeof values !== 'object' || values === null)
      throw new ProtocolError('observe() must return an object with a number for each measure')
    for (const [key, value] of Object.entries<unknown>({ ...values })) {
      const name = OWN_PREFIX + key
      if (!(name in summary))
        throw new ProtocolError(`observe() returned ${key}, which measures does not declare`)
      if (typeof value !== 'number' && value !== undefined)
        throw new ProtocolError(`observe() returned a value for ${key} that is not a number`)
      if (value === undefined || !Number.isFinite(value)) continue
      summary[name] = value
      this.samples.push({ name, at: now, value })
    }
  }

  private callObserve(nodes: readonly ObservedNode[], now: Millis, round: number): unknown {
    try {
      return this.protocol.observe?.(nodes, { now, round, settings: this.settings })
    } catch (thrown) {
      throw new ProtocolError(`observe() failed: ${formatErrorLocation(thrown)}`)
    }
  }
}
