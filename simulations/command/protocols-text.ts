/** `murmur simulate protocols`: lists the protocols and settings that `--compare` accepts. */
import { describeValidRange, type SettingDeclarations } from '../../src/base/settings/settings.ts'
import { protocolVariants } from '../protocols/configurations.ts'
import { memberlistSettings } from '../protocols/protocol-names.ts'
import { builtInProtocols, membershipProtocols } from '../protocols/catalogue.ts'
import { EPIDEMIC_MODES, epidemicSettings } from '../protocols/epidemic.ts'
import { formatDefinitions, formatParagraph } from './text-layout.ts'

function formatSettings(settings: SettingDeclarations): string[] {
  return formatDefinitions(
    Object.entries(settings).map(([name, setting]) => [
      name,
      `${setting.why} (${describeValidRange(setting)}, default ${String(setting.default)})`,
    ]),
  )
}

export function formatProtocolList(): string {
  const lines = [
    'Protocols:',
    ...formatDefinitions(
      [...protocolVariants, ...builtInProtocols].map(({ name, description }) => [
        name,
        description,
      ]),
    ),
    '',
    'Settings of the SWIM and Lifeguard variants, as in memberlist and the papers:',
    ...formatSettings(memberlistSettings),
    '',
    ...formatParagraph(
      "These variants also accept the names in docs/settings.md; murmur's variants accept only those:",
    ),
    '  murmur simulate detection --compare swim:suspicionMult=4,probeInterval=500,lifeguard',
    '  murmur simulate loss --compare murmur:suspicionFactor=2 --seeds 1-100',
    '',
    ...membershipProtocols.flatMap(({ name, settings }) => [
      `Settings of ${name}:`,
      ...formatSettings(settings),
      '',
    ]),
    `Settings of ${EPIDEMIC_MODES.join(', ')}:`,
    ...formatSettings(epidemicSettings),
    '',
    ...formatParagraph(
      'These protocols are not part of --compare all, so name them. A list of values runs a sweep:',
    ),
    '  murmur simulate detection --compare phi-accrual:threshold=12,cassandra,rapid:H=8,L=4',
    '  murmur simulate convergence --protocols push:fanout=1,2,3,pull --measure rounds',
    '',
    'To compare your own protocol, write it as a module (see docs/scenarios.md):',
    '  murmur simulate detection --compare ./mine.mjs',
  ]
  return lines.map((line) => `${line}\n`).join('')
}
