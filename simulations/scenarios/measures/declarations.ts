/**
 * What each measure of a run means. Tables, conclusions, figures and data files derive from these
 * declarations. The names are fields of the JSON and CSV output, so they must not change.
 */
import { escapeText } from '../../../src/base/text/escape-text.ts'
import { OWN_PREFIX, type OwnMeasures } from '../../protocols/custom/own-measures.ts'
import type { UpdateKind } from './propagation.ts'

export type MeasureUnit =
  | 'ms'
  | 'bytes'
  | 'bytes/s'
  | 'count'
  | 'number'
  | 'messages'
  | 'rounds'
  | 'hops'
  | 'percent'
  | 'percent of data'
  | 'percent of fair share'

/**
 * What a measure is about. It has a value only if the scenario has that event (`scope.ts`), and the
 * protocol takes part in it (`participation.ts`).
 * - A kind of update: the measure is final once that update has reached all nodes.
 * - `formation`: nodes that start without knowing each other.
 * - `verdict`: a node suspects another or marks it down.
 * - `table change`: a member table changes.
 * - `every step`: all that happens in the scenario.
 * - `message`: a node sends something.
 * - `ring change`: nodes join or leave a ring.
 */
export type MeasuredEvent =
  | UpdateKind
  | 'formation'
  | 'verdict'
  | 'table change'
  | 'every step'
  | 'message'
  | 'ring change'

export interface Measure {
  readonly description: string
  /** A short name, for the column of a table. */
  readonly header: string
  readonly unit: MeasureUnit
  /** A protocol's own measure may not say. */
  readonly better?: 'less' | 'more'
  readonly needs: MeasuredEvent
  /** Set if only a scenario with a workload has it. */
  readonly needsWorkload?: true
  /** The measure that says how far a run got if it never reached this value. */
  readonly coverage?: string
  /** Set if a run may never reach this value, and no measure says how far it got. */
  readonly mayNotFinish?: true
  /** States a value in the conclusion of a run. */
  readonly sentence?: (value: string) => string
  /** What a protocol has done in this time, for the sentence that compares two protocols. */
  readonly achievement?: string
  /** Replaces those two if the run has several publications. */
  readonly ofSeveral?: Pick<Measure, 'sentence' | 'achievement'>
  /** The mistakes that it counts, for that sentence. */
  readonly mistakes?: string
}

/** For each kind of update: the prefix of its measures, and its name in descriptions and headers. */
export const UPDATE_NAMES = {
  fall: { prefix: 'detection', noun: 'crash', short: 'crash' },
  departure: { prefix: 'departure', noun: 'departure', short: 'leave' },
  arrival: { prefix: 'arrival', noun: 'join', short: 'join' },
  fact: { prefix: 'fact', noun: 'metadata update', short: 'update' },
  partition: { prefix: 'partition', noun: 'partition', short: 'partition' },
  deadHost: { prefix: 'deadHost', noun: 'dead host', short: 'dead host' },
} as const satisfies Record<UpdateKind, unknown>

/**
 * The name of a measure. The prefix `detection` stands for a crash, `departure` for a leave,
 * `arrival` for a join, and `fact` for a metadata update.
 */
export type MeasureName =
  | `${(typeof UPDATE_NAMES)[UpdateKind]['prefix']}${'FirstMs' | 'MedianMs' | 'P99Ms' | 'LastMs' | 'Missed'}`
  | keyof typeof OTHER_MEASURES
  | keyof typeof RING_MEASURES
  | keyof typeof LATER_MEASURES

/**
 * The name of a measure that a custom protocol declares.
 * @since 0.12.0
 */
export type OwnMeasureName = `own.${string}`

/** @param last the wording that is particular to the time until the last node knows */
function declareSpread(needs: UpdateKind, last: Partial<Measure> = {}): Record<string, Measure> {
  const { prefix, noun, short } = UPDATE_NAMES[needs]
  const declareTime = (audience: string, shortAudience: string): Measure => ({
    description: `${noun} known to ${audience}`,
    header: `${short} to ${shortAudience}`,
    unit: 'ms',
    better: 'less',
    needs,
    coverage: `${prefix}Coverage`,
  })
  return {
    [`${prefix}FirstMs`]: declareTime('the first node', 'first'),
    [`${prefix}MedianMs`]: declareTime('half of the nodes', 'half'),
    [`${prefix}P99Ms`]: declareTime('99 % of the nodes', '99 %'),
    [`${prefix}LastMs`]: { ...declareTime('the last node', 'all'), ...last },
    [`${prefix}Missed`]: declareCount(
      needs,
      `times that a node never learned of a ${noun}`,
      'missed',
    ),
  }
}

function declareCount(needs: MeasuredEvent, description: string, header: string): Measure {
  return { description, header, unit: 'count', better: 'less', needs }
}

function declareCoverage(needs: MeasuredEvent, description: string): Measure {
  return { description, header: 'reached', unit: 'percent', better: 'more', needs }
}

function declareUpdateCost(unit: MeasureUnit, description: string, header: string = unit): Measure {
  return {
    description,
    header,
    unit,
    better: 'less',
    needs: 'fact',
    coverage: 'factCoverage',
  }
}

function declareTotal(unit: MeasureUnit): Measure {
  const description = `${unit} per node in the whole run`
  return { description, header: `all ${unit}/node`, unit, better: 'less', needs: 'message' }
}

function declareTraffic(statistic: string, header: string): Measure {
  const description = `traffic per node, ${statistic}`
  return { description, header, unit: 'bytes/s', better: 'less', needs: 'message' }
}

const OTHER_MEASURES = {
  factRounds: declareUpdateCost('rounds', 'gossip rounds until the last node has the update'),
  factHops: {
    description: 'hops on the longest path of the update',
    header: 'hops',
    unit: 'hops',
    better: 'less',
    needs: 'fact',
  },
  factMessages: declareUpdateCost(
    'messages',
    'messages per node until the last receipt of the update',
    'messages/node',
  ),
  factBytes: declareUpdateCost(
    'bytes',
    'bytes per node until the last receipt of the update',
    'bytes/node',
  ),
  wholeMs: {
    description: 'time until every node sees all others',
    header: 'formed',
    unit: 'ms',
    better: 'less',
    needs: 'formation',
    coverage: 'wholeCoverage',
    sentence: (value) => `the cluster formed in ${value}`,
    achievement: 'formed the cluster',
  },
  agreedMs: {
    description: 'convergence after the last step',
    header: 'converged',
    unit: 'ms',
    better: 'less',
    needs: 'every step',
    mayNotFinish: true,
    sentence: (value) => `all nodes agreed ${value} after the last step`,
    achievement: 'converged',
  },
  falseAlarms: {
    ...declareCount('verdict', 'false alarms: reachable nodes marked down', 'false alarms'),
    sentence: (value) =>
      `there ${value === '1' ? 'was 1 false alarm' : `were ${value} false alarms`}`,
    mistakes: 'false alarms',
  },
  falseAlarmsAtHealthy: declareCount('verdict', 'of these, raised by healthy nodes', 'by healthy'),
  troubledCalledDown: {
    ...declareCount('verdict', 'times that a node marked an impaired one down', 'down verdicts'),
    sentence: (value) => `a node marked an impaired one down ${value} times`,
    mistakes: 'down verdicts on impaired nodes',
  },
  suspicions: declareCount('verdict', 'suspicions', 'suspicions'),
  refutations: declareCount('verdict', 'refutations', 'refutations'),
  viewSizes: declareCount('table change', 'cluster sizes reported to applications', 'sizes seen'),
  mostTables: declareCount(
    'table change',
    'peak number of distinct member tables',
    'distinct tables',
  ),
  steadyBytesPerSecond: declareTraffic('median', 'traffic/node'),
  bytesPerSecond: declareTraffic('mean', 'mean traffic'),
  mostBytesPerSecond: declareTraffic('peak', 'peak traffic'),
  totalMessages: declareTotal('messages'),
  totalBytes: declareTotal('bytes'),
  detectionCoverage: declareCoverage('fall', 'nodes that learned of the crash'),
  departureCoverage: declareCoverage('departure', 'nodes that learned of the departure'),
  arrivalCoverage: declareCoverage('arrival', 'nodes that learned of the join'),
  factCoverage: declareCoverage('fact', 'nodes that got the update'),
  partitionCoverage: declareCoverage('partition', 'nodes that learned of the partition'),
  wholeCoverage: declareCoverage('formation', 'nodes that saw all others'),
} satisfies Record<string, Measure>

function declareRingMeasure(unit: MeasureUnit, description: string, header: string): Measure {
  return { description, header, unit, better: 'less', needs: 'ring change', mayNotFinish: true }
}

const RING_MEASURES = {
  ringFinalMs: {
    ...declareRingMeasure('ms', 'time until every node has the final ring', 'final ring'),
    coverage: 'ringCoverage',
    sentence: (value) => `every node that stays had the final ring after ${value}`,
    achievement: 'agreed on the ring',
  },
  ringCoverage: declareCoverage('ring change', 'nodes that got the final ring'),
  ringRequestsMs: declareRingMeasure('ms', 'time until gossip has spread the requests', 'requests'),
  ringRatifiedMs: declareRingMeasure('ms', 'time until the plan is ratified', 'ratified'),
  ringEpochs: declareRingMeasure('count', 'new epochs up to the final ring', 'epochs'),
  ringProposers: declareRingMeasure('count', 'nodes that proposed an epoch', 'proposers'),
  ringProposals: declareRingMeasure('count', 'proposals', 'proposals'),
  ringCompeting: declareRingMeasure('count', 'proposals that competed for an epoch', 'competing'),
  ringBytes: declareRingMeasure(
    'bytes',
    'bytes per node until all have the final ring',
    'bytes/node',
  ),
  ringMovedPercent: declareRingMeasure('percent of data', 'data that moved', 'moved'),
  ringMinimumPercent: declareRingMeasure(
    'percent of data',
    'data to move for exactly fair shares',
    'minimum',
  ),
  ringLostQuorumPercent: declareRingMeasure(
    'percent of data',
    'data that lost its quorum',
    'lost quorum',
  ),
  ringLostPercent: declareRingMeasure('percent of data', 'data that lost all its replicas', 'lost'),
  ringFullestBeforePercent: declareRingMeasure(
    'percent of fair share',
    'fullest node before, relative to its fair share',
    'fullest before',
  ),
  ringFullestAfterPercent: declareRingMeasure(
    'percent of fair share',
    'fullest node after, relative to its fair share',
    'fullest after',
  ),
} satisfies Record<string, Measure>

const LATER_MEASURES = {
  deadHostCoverage: declareCoverage('deadHost', 'nodes that learned of the dead host'),
  simulatedMs: { description: 'simulated time', header: 'simulated', unit: 'ms', needs: 'verdict' },
  workloadBytesPerSecond: {
    ...declareTraffic('during the workload', 'workload traffic'),
    needsWorkload: true,
    sentence: (value) => `during the workload, a node sent ${value}`,
  },
} satisfies Record<string, Measure>

/** By name, in print order. */
export const measureDeclarations: Readonly<Record<string, Measure>> = {
  ...declareSpread('fall', {
    sentence: (value) => `the crash was detected within ${value}`,
    achievement: 'detected the crash',
  }),
  ...declareSpread('departure'),
  ...declareSpread('arrival', { sentence: (value) => `the join spread within ${value}` }),
  ...declareSpread('fact', {
    description: 'time until the last node has the update',
    sentence: (value) => `the update reached the last node after ${value}`,
    achievement: 'spread the update',
    ofSeveral: {
      sentence: (value) => `the slowest publication reached its last node after ${value}`,
      achievement: 'spread its slowest publication',
    },
  }),
  ...OTHER_MEASURES,
  ...declareSpread('partition', { header: 'detected' }),
  ...RING_MEASURES,
  ...declareSpread('deadHost', { achievement: 'detected the dead host' }),
  ...LATER_MEASURES,
}

/**
 * A data folder of another release may name a measure that this one lacks.
 * @param own the measures that the compared protocols declare
 */
export function getMeasure(name: string, own: OwnMeasures = {}): Measure {
  if (!name.startsWith(OWN_PREFIX))
    return measureDeclarations[name] ?? declareCount('every step', name, name)
  const header = name.slice(OWN_PREFIX.length)
  const { description = header, unit, better } = own[name] ?? {}
  return {
    description: escapeText(unit ? `${description} (${unit})` : description),
    header,
    unit: 'number',
    needs: 'every step',
    mayNotFinish: true,
    ...(better && { better }),
  }
}

/** Merges the own measures of some protocols, or of groups of their runs. */
export function collectOwnMeasures(
  sources: readonly { readonly own?: OwnMeasures }[],
): OwnMeasures {
  return Object.fromEntries(sources.flatMap(({ own = {} }) => Object.entries(own)))
}
