/** Expands the option and setting values of a sweep into their Cartesian product. */
import type { SettingDeclarations } from '../../../src/base/settings/settings.ts'
import { usageError } from '../../../src/cli/failure.ts'
import type { SimulateOptions } from '../options.ts'
import { findMeasure } from '../measure-option.ts'
import { listProtocolParameters, PROTOCOL_PREFIX, toBareValue } from '../parameters.ts'
import type { SimulationPlan } from '../plan.ts'

export interface Combination {
  /** The scenario options given on the command line. */
  readonly given: Readonly<Record<string, unknown>>
  /** Settings of the nodes and fields of a scenario file, as `key=value`, as for `--set`. */
  readonly set: readonly string[]
  /** This combination's values of the options and settings that vary in the sweep, without units. */
  readonly varied: Readonly<Record<string, string>>
}

/** An option or setting, with all its values in the sweep. */
interface Axis {
  readonly kind: 'option' | 'setting'
  readonly name: string
  readonly values: readonly string[]
}

/** More combinations than this are probably a typing mistake. */
const MAX_COMBINATIONS = 10_000

/**
 * Returns all combinations of the given values; just one if nothing has several values. A value
 * that is listed again counts once.
 *
 * @param options the scenario's declared options
 * @param given their values
 * @param set the values of `--set`
 */
export function expandCombinations(
  options: SettingDeclarations,
  given: Readonly<Record<string, unknown>>,
  set: readonly string[],
): readonly Combination[] {
  const settings = set.map((text): Axis => {
    const [name = '', ...rest] = text.split('=')
    return { kind: 'setting', name, values: splitValues(rest.join('=')) }
  })
  const axes = Object.entries(given).flatMap(([name, value]): Axis[] => {
    const kind = options[name]?.kind
    const isList = typeof value === 'string' && (kind === 'number' || kind === 'choice')
    return isList ? [{ kind: 'option', name, values: splitValues(value) }] : []
  })
  const varying = [...axes, ...settings].filter(({ values }) => values.length > 1)
  const count = varying.reduce((product, { values }) => product * values.length, 1)
  if (count > MAX_COMBINATIONS)
    throw usageError(`${count} combinations of values exceed the limit of ${MAX_COMBINATIONS}.`)
  const fixed = set.filter((_, i) => settings[i]?.values.length === 1)
  let combinations: readonly Combination[] = [{ given, set: fixed, varied: {} }]
  for (const axis of varying)
    combinations = combinations.flatMap((combination) =>
      axis.values.map((value) => withValue(combination, axis, value)),
    )
  return [...new Map(combinations.map((each) => [JSON.stringify(each.varied), each])).values()]
}

/**
 * Returns the swept option, setting, field or protocol's parameter that `--against` names; undefined
 * if it names a measure.
 * @throws {CommandFailure} if that parameter has only one value
 */
export function findAxisParameter(
  { against }: SimulateOptions,
  { given, set, varied }: Combination,
  plan: SimulationPlan,
): string | undefined {
  const name = against === 'fanout' ? 'gossipFanout' : against?.replace(/^settings\./, '')
  if (name === undefined || Object.hasOwn(varied, name)) return name
  const key = against?.startsWith(PROTOCOL_PREFIX) ? against : `${PROTOCOL_PREFIX}${against}`
  const { variants } = plan
  const ofProtocols = findMeasure(name, plan) === undefined ? variants : []
  const values = new Set(
    ofProtocols.flatMap((variant) => listProtocolParameters(variant, variants)[key] ?? []),
  )
  if (values.size > 1) return key
  if (
    values.size === 1 ||
    Object.hasOwn(given, name) ||
    set.some((text) => text.startsWith(`${name}=`))
  )
    throw usageError(`--against ${against}: an axis needs several values, separated by commas.`)
  return undefined
}

function withValue(
  { given, set, varied }: Combination,
  { kind, name }: Axis,
  value: string,
): Combination {
  return {
    given: kind === 'option' ? { ...given, [name]: value } : given,
    set: kind === 'setting' ? [...set, `${name}=${value}`] : set,
    varied: { ...varied, [name]: toBareValue(name, value) },
  }
}

function splitValues(text: string): string[] {
  return text.split(',').map((value) => value.trim())
}
