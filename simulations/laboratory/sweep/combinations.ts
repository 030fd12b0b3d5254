/** The combinations of values that a sweep runs: each value of an option or a setting with each value of the others. */
import type { SettingDeclarations } from '../../../src/base/settings.js'
import { usageError } from '../../../src/cli/failure.js'

/** One combination of values. */
export interface Combination {
  /** The options of the scenario that were given. */
  readonly given: Readonly<Record<string, unknown>>
  /** Settings of the nodes as `key=value`, as for `--set`. */
  readonly set: readonly string[]
  /** The options and settings that have several values in the sweep, each with its value here. */
  readonly varied: Readonly<Record<string, string>>
}

/** An option or a setting, with the values that a sweep gives it. */
interface Axis {
  readonly kind: 'option' | 'setting'
  readonly name: string
  readonly values: readonly string[]
}

/** Nobody can look at the figures of more combinations: so many are probably a typing mistake. */
const COMBINATIONS_MAX = 10_000

/**
 * All combinations of the values that were given: only one where nothing has several values.
 *
 * @param options the options of the scenario @param given their values @param set what `--set` gives
 */
export function combinationsOf(
  options: SettingDeclarations,
  given: Readonly<Record<string, unknown>>,
  set: readonly string[],
): readonly Combination[] {
  const settings = set.map((text): Axis => {
    const [name = '', ...rest] = text.split('=')
    return { kind: 'setting', name, values: valuesIn(rest.join('=')) }
  })
  const axes = Object.entries(given).flatMap(([name, value]): Axis[] => {
    const kind = options[name]?.kind
    const isList = typeof value === 'string' && (kind === 'number' || kind === 'choice')
    return isList ? [{ kind: 'option', name, values: valuesIn(value) }] : []
  })
  const several = [...axes, ...settings].filter(({ values }) => values.length > 1)
  const count = several.reduce((product, { values }) => product * values.length, 1)
  if (count > COMBINATIONS_MAX)
    throw usageError(`${count} combinations of values exceed the limit of ${COMBINATIONS_MAX}.`)
  const fixed = set.filter((_, i) => settings[i]?.values.length === 1)
  let combinations: readonly Combination[] = [{ given, set: fixed, varied: {} }]
  for (const axis of several)
    combinations = combinations.flatMap((combination) =>
      axis.values.map((value) => withValue(combination, axis, value)),
    )
  return combinations
}

/** The same combination with one more value. */
function withValue(
  { given, set, varied }: Combination,
  { kind, name }: Axis,
  value: string,
): Combination {
  return {
    given: kind === 'option' ? { ...given, [name]: value } : given,
    set: kind === 'setting' ? [...set, `${name}=${value}`] : set,
    varied: { ...varied, [name]: value },
  }
}

/** The values in `100,200`. */
function valuesIn(text: string): string[] {
  return text.split(',').map((value) => value.trim())
}
