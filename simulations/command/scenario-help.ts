/** Tells the user of a scenario's command which settings and measures matter for it. */
import { Option, type Command } from 'commander'
import { flagName } from '../../src/base/settings/settings.ts'
import { usageError } from '../../src/cli/failure.ts'
import { formatTable } from '../../src/cli/layout/table.ts'
import { wrapParagraph } from '../../src/cli/terminal/clip.ts'
import { protocolSettings } from '../../src/gossip/protocol-settings.ts'
import { plannedRingSettings } from '../engine/scenario.ts'
import type { NamedScenario } from '../scenarios/built-in/named.ts'
import { describeMeasures } from './measure-option.ts'

const HELP_COLUMNS = 100

export function addScenarioHelp(command: Command, scenario: NamedScenario): void {
  for (const key of scenario.settings) rejectSettingFlag(command, key)
  command.addHelpText('after', () => formatScenarioHelp(scenario))
}

/** `murmur settings` lists settings as the agent's flags, so users will try those here. */
function rejectSettingFlag(command: Command, name: string): void {
  const option = new Option(`${flagName(name)} [VALUE]`).hideHelp()
  command.addOption(option).on(`option:${option.name()}`, (value: string | null) => {
    throw usageError(
      `unknown option ${flagName(name)}: did you mean --set ${name}=${value ?? 'VALUE'}?`,
    )
  })
}

/** Lists the settings and measures that matter for a scenario. */
function formatScenarioHelp({ name, settings, measures }: NamedScenario): string {
  const settingLines = settings.flatMap((key) => {
    const setting = { ...protocolSettings, ...plannedRingSettings }[key]
    const value = `${String(setting.default)} ${'unit' in setting ? setting.unit : ''}`.trim()
    const prefix = `  ${key}  `.padEnd(24)
    return wrapParagraph(`${setting.why} (default ${value})`, HELP_COLUMNS, prefix)
  })
  const example = measures.includes('factRounds')
    ? '--nodes 10,100,1000 --fanout 1,2,3,6'
    : `--nodes ${name === 'small' ? '2,3' : '20,40,80'} --compare swim`
  return [
    '\nSettings that matter here, for --set (murmur settings lists all):',
    ...settingLines,
    '\nMain measures, for --measure:',
    ...formatTable(describeMeasures(measures)).map((line) => `  ${line}`),
    '\nTimes and percentages take units, such as 2min or 30%. A bare number is in ms or %.',
    '\nA sweep plots its first list of values on the x axis, with one curve per value of the second:',
    `  murmur simulate ${name} ${example} --figure out.svg`,
  ].join('\n')
}
