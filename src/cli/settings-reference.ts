/** `murmur settings`: renders the declarations as text, as JSON, or as the page docs/settings.md. */
import { documentedName, flagName, validRange, variableOf, type Setting } from '../base/settings.js'
import { command } from '../base/message.js'
import { liveSettings } from '../agent/configuration/live-settings.js'
import { ownSettings } from '../agent/configuration/settings.js'
import { clusterSettings } from '../cluster/cluster-settings.js'
import { SETTING_VALUE_BYTES } from '../cluster/record/fields.js'
import { ringSettings } from '../cluster/ring-settings.js'
import { gossipSettings } from '../gossip/settings.js'

type Table = Readonly<Record<string, Setting>>

const PER_AGENT: Table = { ...ownSettings, ...gossipSettings, ...ringSettings }

export function settingsText(as: { readonly markdown?: true; readonly json?: true }): string {
  if (as.json) return `${JSON.stringify({ ...PER_AGENT, ...clusterSettings }, null, 2)}\n`
  return as.markdown
    ? settingsPage()
    : [ownSettings, gossipSettings, ringSettings].map(plainText).join('\n')
}

function plainText(table: Table): string {
  return Object.entries(table)
    .map(([key, setting]) => {
      const alias = setting.name === undefined ? '' : `; formerly ${flagName(key)}`
      const values = `${validRange(setting)}; default ${defaultText(setting)}${alias}`
      return `${flagName(documentedName(key, setting))}  (${values})\n    ${setting.why}\n`
    })
    .join('')
}

function defaultText(setting: Setting): string {
  const text = setting.kind === 'list' ? setting.default.join(',') : String(setting.default)
  return text === '' ? 'none' : text
}

export function settingsPage(): string {
  const live = Object.entries<Setting>(liveSettings)
    .map(([key, setting]) => code(documentedName(key, setting)))
    .join(' and ')
  return `# Settings

<!-- Generated from the settings' declarations. Edit those, then run: npm run references -->

Each agent setting is a key in the \`--config\` file (\`dataDir\`), an environment variable
(\`MURMUR_DATA_DIR\`) and a flag of ${command('agent').text} (\`--data-dir\`). Flags override variables, and
variables override the file. The library takes the same keys as the file. Most clusters need only the
first table.

## Agent

${agentTable(ownSettings)}

${command('config set NAME VALUE --node NODE').text} changes ${live} on a running
agent, until it restarts.

## Gossip and failure detection

Give all agents the same values. The defaults are those of the \`lan\` profile; \`calm\` and \`wan\`
override some of them.

${agentTable(gossipSettings)}

## Ring changes

Give all agents the same values.

${agentTable(ringSettings)}

## Cluster-wide settings

These are stored in the ring record. ${command('config set NAME VALUE').text} changes one for all nodes, and
${command('config get').text} shows them.

${settingsTable(clusterSettings, code)}

## Application settings

${command('config set app.NAME VALUE').text} stores a value for your applications, such as a schema version or
a feature flag. All nodes switch to it at the same epoch. It needs feature level 2 or later.

| To | Use |
|---|---|
| read it | ${command('config get').text}, or \`agent.settings()['app.NAME']\` |
| follow changes | ${command('watch').text}, \`/v1/watch\`, or the event \`ring.configured\` |
| delete it | ${command('config reset app.NAME').text} |

NAME has 1 to 64 bytes and no spaces. A value is a string of up to ${SETTING_VALUE_BYTES} bytes; all values together
are limited to 64 KiB.

## Deprecated names

Each former name still works wherever the current one does, including its flag and variable. JSON
output uses the former name. Setting both to different values in the same place is an error.

${deprecatedTable()}
`
}

function agentTable(table: Table): string {
  return settingsTable(table, (name, setting) =>
    [name, flagName(name), variableOf(name, setting)].map(code).join('<br>'),
  )
}

function settingsTable(table: Table, label: (name: string, setting: Setting) => string): string {
  const rows = Object.entries(table).map(([key, setting]) => {
    const cells = [defaultText(setting), validRange(setting), setting.why].map(escapeCell)
    return `| ${[label(documentedName(key, setting), setting), ...cells].join(' | ')} |`
  })
  return ['| Setting | Default | Values | Description |', '|---|---|---|---|', ...rows].join('\n')
}

function deprecatedTable(): string {
  const rows = Object.entries(PER_AGENT).flatMap(([key, { name }]) =>
    name === undefined ? [] : [`| ${code(key)} | ${code(name)} |`],
  )
  return ['| Former name | Current name |', '|---|---|', ...rows].join('\n')
}

function code(text: string): string {
  return `\`${text}\``
}

function escapeCell(text: string): string {
  return text.replaceAll('|', '\\|').replaceAll('_', '\\_')
}
