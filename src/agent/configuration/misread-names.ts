/**
 * Early releases read some names as numbers (`rack: 1.10` became 1.1), or kept the quotes of a variable.
 * Other nodes know only the stored name, so the settings must now spell that one.
 */
import { msg, setting } from '../../base/text/message.ts'
import { OperatorError } from '../failure.ts'

const NAME_SETTINGS = ['cluster', 'name', 'dc', 'rack'] as const

type Names = Readonly<Record<(typeof NAME_SETTINGS)[number], string>>

/** @throws {OperatorError} data.foreign, place.changed */
export function checkNoMisreadName(configured: Names, stored: Partial<Names>): void {
  for (const key of NAME_SETTINGS) {
    const written = configured[key]
    const value = stored[key]
    const number = Number(written)
    const readings = [`"${written}"`, `'${written}'`, Number.isNaN(number) ? written : `${number}`]
    if (written === '' || value === undefined || value === written) continue
    if (!readings.includes(value)) continue
    throw new OperatorError(
      key === 'cluster' ? 'data.foreign' : 'place.changed',
      msg`An earlier release read ${setting(key, written)} as ${value}, which this node has stored.`,
      `Give the setting that value instead. In a configuration file, write ${key}: ${JSON.stringify(value)}.`,
    )
  }
}
