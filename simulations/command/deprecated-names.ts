/**
 * The names that scenario files of earlier releases use. They are replaced before a file is
 * validated, so that no other module knows them.
 */
import type { FileProblem } from './file-problems.js'

/** Maps deprecated names to current ones. */
type Aliases = Readonly<Record<string, string>>

/** Maps a deprecated kind to the current one, and to the aliases of its fields. */
type KindAliases = Readonly<Record<string, { readonly kind: string; readonly fields?: Aliases }>>

/** The deprecated names of one file format. */
interface FormatAliases {
  /** The top-level fields. */
  readonly fields: Aliases
  /** The fields of `load`. */
  readonly load: Aliases
  /** The kinds of faults and other actions. */
  readonly kinds: KindAliases
}

const FAULT_KINDS = {
  blink: { kind: 'intermittent stall', fields: { what: 'scope' } },
  crowd: { kind: 'cpu contention' },
  clock: { kind: 'clock jump' },
  wall: { kind: 'clock offset', fields: { off: 'offset' } },
  echo: { kind: 'duplicate' },
  writes: { kind: 'slow disk', fields: { most: 'maxLatency' } },
} as const satisfies KindAliases

export const GOSSIP_ALIASES = {
  fields: { trouble: 'faultPhase', calm: 'recoveryPhase' },
  load: {},
  kinds: FAULT_KINDS,
} as const satisfies FormatAliases

export const RING_ALIASES: FormatAliases = {
  fields: {
    founders: 'initialSize',
    copies: 'replicationFactor',
    disk: 'maxRowLatency',
    writes: 'maxWriteLatency',
    past: 'prelude',
    trouble: 'faultPhase',
    repairs: 'repairInterval',
    outside: 'storeFailureInterval',
    absent: 'deadNode',
    advised: 'followsAdvice',
    afterwards: 'finalRowFaults',
    released: 'olderBuilds',
  },
  load: { guards: 'fencing', isServed: 'mustSucceed' },
  kinds: {
    ...FAULT_KINDS,
    ask: { kind: 'request' },
    ambush: { kind: 'mid-move crash' },
    return: { kind: 'late return' },
    rot: { kind: 'corrupt rows' },
    lose: { kind: 'lose rows' },
    recall: { kind: 'restore rows' },
    full: { kind: 'disk full' },
    hang: { kind: 'disk hang' },
    ahead: { kind: 'future timestamps' },
  },
}

export const LOCK_ALIASES: FormatAliases = {
  fields: {
    texts: 'register',
    isWild: 'usesDatagrams',
    writes: 'maxWriteLatency',
    news: 'maxConfigurationDelay',
    mourned: 'releaseOnExitShare',
    clocks: 'clockRates',
    trouble: 'faultPhase',
  },
  load: { callers: 'clientsPerAgent', once: 'uniqueNameShare', hasty: 'cancelledShare' },
  kinds: {
    ...FAULT_KINDS,
    'hand over': { kind: 'graceful restart' },
    reborn: { kind: 'new generation' },
    seat: { kind: 'reconfigure' },
    'give up': { kind: 'force voters' },
    'end ring': { kind: 'lose ring', fields: { but: 'survivor' } },
  },
}

const STEP_FIELDS: Aliases = { act: 'action' }
const REQUEST_FIELDS: Aliases = { copies: 'replicationFactor' }

/** The contents of a scenario file, translated to the current names. It is not validated yet. */
export class TranslatedDocument {
  readonly value: unknown
  private readonly aliases: FormatAliases
  /** The deprecated names that the file uses, by current name; bounded by the aliases. */
  private readonly namesInFile = new Map<string, string>()

  constructor(document: unknown, aliases: FormatAliases) {
    this.aliases = aliases
    this.value = mapFields(this.renameFields(document, aliases.fields), {
      load: (load) => this.renameFields(load, aliases.load),
      steps: (steps) => mapList(steps, (step) => this.translateStep(step)),
      finalRowFaults: (faults) => mapList(faults, (fault) => this.translateAction(fault)),
    })
  }

  /** Returns the problems with their paths as the file spells them. */
  restorePaths(problems: readonly FileProblem[]): FileProblem[] {
    return problems.map(({ path, message }) => {
      const names = path.split('.').map((name) => this.namesInFile.get(name) ?? name)
      return { path: names.join('.'), message }
    })
  }

  private translateStep(step: unknown): unknown {
    const translate = (action: unknown): unknown => this.translateAction(action)
    return mapFields(this.renameFields(step, STEP_FIELDS), { fault: translate, action: translate })
  }

  translateAction(action: unknown): unknown {
    if (!isRecord(action) || typeof action['kind'] !== 'string') return action
    const alias = lookUp(this.aliases.kinds, action['kind'])
    const kind = alias?.kind ?? action['kind']
    return mapFields(this.renameFields({ ...action, kind }, alias?.fields ?? {}), {
      request: (request) => this.renameFields(request, REQUEST_FIELDS),
    })
  }

  /** A field that is also given under its current name is not renamed, and fails validation. */
  private renameFields(value: unknown, aliases: Aliases): unknown {
    if (!isRecord(value)) return value
    const entries = Object.entries(value).map(([name, field]): [string, unknown] => {
      const current = lookUp(aliases, name)
      if (current === undefined || current in value) return [name, field]
      this.namesInFile.set(current, name)
      return [current, field]
    })
    return Object.fromEntries(entries)
  }
}

/** Translates one fault to the current names. */
export function translateFault(fault: unknown): unknown {
  return new TranslatedDocument({}, GOSSIP_ALIASES).translateAction(fault)
}

/** Whether a document has a top-level field, under its current or its deprecated name. */
export function hasField(document: unknown, name: string, { fields }: FormatAliases): boolean {
  if (!isRecord(document)) return false
  return Object.keys(document).some((key) => (lookUp(fields, key) ?? key) === name)
}

/** Adds the deprecated fields and fault kinds to the type of a gossip scenario. */
export type WithDeprecatedNames<D extends GossipDocument> = Omit<D, 'steps'> &
  DeprecatedFields<D, typeof GOSSIP_ALIASES.fields> & {
    steps?: WithDeprecatedKinds<NonNullable<D['steps']>[number]>[] | undefined
  }

interface GossipDocument {
  readonly steps?: readonly { readonly fault: unknown }[] | undefined
}

type WithDeprecatedKinds<Step extends { readonly fault: unknown }> = Omit<Step, 'fault'> & {
  fault: Step['fault'] | DeprecatedFault<Step['fault']>
}

type DeprecatedFault<Fault, Kinds extends KindAliases = typeof FAULT_KINDS> = {
  [K in keyof Kinds]: { kind: K } & WithRenamedFields<
    Omit<Extract<Fault, { kind: Kinds[K]['kind'] }>, 'kind'>,
    Kinds[K] extends { fields: infer Fields } ? Fields : object
  >
}[keyof Kinds]

/** `T` with the deprecated name of each field that has one. */
type WithRenamedFields<T, Fields> = Omit<T, Fields[keyof Fields] & string> &
  DeprecatedFields<T, Fields>

/** The fields of `T` that have a deprecated name, under that name. */
type DeprecatedFields<T, Fields> = {
  [
    K in keyof T as { [Old in keyof Fields]: Fields[Old] extends K ? Old : never }[keyof Fields]
  ]: T[K]
}

/** Applies each function to the field of the same name, if the value has it. */
function mapFields(
  value: unknown,
  functions: Readonly<Record<string, (field: unknown) => unknown>>,
): unknown {
  if (!isRecord(value)) return value
  const result = { ...value }
  for (const [name, map] of Object.entries(functions))
    if (name in value) result[name] = map(value[name])
  return result
}

function mapList(value: unknown, map: (item: unknown) => unknown): unknown {
  return Array.isArray(value) ? value.map(map) : value
}

/** Ignores inherited properties, because the name comes from a file. */
function lookUp<T>(table: Readonly<Record<string, T>>, name: string): T | undefined {
  return Object.hasOwn(table, name) ? table[name] : undefined
}

function isRecord(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}
